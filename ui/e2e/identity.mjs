// A local OpenID Connect provider (`oidc-provider`) whose login form accepts any name.
import { once } from "node:events";
import { createServer } from "node:http";
import Provider from "oidc-provider";

/** Starts a provider for a node. `groups` maps each name to its groups. */
export async function startProvider(node, groups) {
  const findAccount = (_, id) => ({
    accountId: id,
    claims: () => ({
      sub: id,
      preferred_username: id,
      name: `${id} of the provider`,
      groups: groups[id] ?? [],
    }),
  });
  const server = createServer();
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const issuer = `http://127.0.0.1:${server.address().port}`;
  const client = {
    client_id: "hermod",
    client_secret: "of the provider: 100%",
    redirect_uris: [`${node.url}/api/auth/callback`],
  };
  const provider = new Provider(issuer, {
    clients: [client],
    claims: { openid: ["sub"], profile: ["preferred_username", "name", "groups"] },
    findAccount,
  });
  server.on("request", provider.callback());
  return {
    setting: {
      name: "Example",
      issuer_url: issuer,
      client_id: client.client_id,
      client_secret: client.client_secret,
      redirect_url: client.redirect_uris[0],
      scopes: ["openid", "profile"],
      roles: { operators: "Editor" },
    },
    close: () => server.close(),
  };
}
