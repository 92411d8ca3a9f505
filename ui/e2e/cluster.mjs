// A three-node cluster whose nodes keep their ports across restarts.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PASSWORD } from "./browser.mjs";
import { binary, pagesOf, run } from "./process.mjs";

const NAMES = ["n1", "n2", "n3"];

/** Ports that were free a moment ago. */
async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer());
  await Promise.all(servers.map((server) => new Promise((done) => server.listen(0, "127.0.0.1", done))));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
  return ports;
}

/** Starts the cluster with an administrator named `admin`. */
export async function startCluster() {
  const directory = mkdtempSync(join(tmpdir(), "hermod-e2e-"));
  const ports = await freePorts(2 * NAMES.length);
  const inner = (at) => `127.0.0.1:${ports[NAMES.length + at]}`;
  writeFileSync(join(directory, "secret"), "the secret of the cluster", { mode: 0o600 });
  for (const name of NAMES) mkdirSync(join(directory, name));
  const start = (at) =>
    run(join(directory, NAMES[at]), [
      "--mode=standalone",
      "--grpc-port=off",
      "--lease-ttl=8s",
      `--port=${ports[at]}`,
      `--node-name=${NAMES[at]}`,
      `--cluster-listen=${inner(at)}`,
      "--cluster-secret-file=../secret",
      `--peers=${NAMES.map((name, peer) => `${name}=${inner(peer)}`).join(",")}`,
    ]);
  const origins = NAMES.map((_, at) => `http://127.0.0.1:${ports[at]}`);
  const ready = (node, at) =>
    node.until("a node that is ready", async () => {
      const answer = await fetch(`${origins[at]}/readyz`).catch(() => undefined);
      return answer?.ok;
    });
  const processes = NAMES.map((_, at) => start(at));
  const stop = async () => {
    await Promise.all(processes.map((node) => node.stop()));
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    await Promise.all(processes.map(ready));
    const first = join(directory, NAMES[0]);
    writeFileSync(join(first, "password"), PASSWORD, { mode: 0o600 });
    execFileSync(binary(), ["setup", "--password-file", "password"], { cwd: first, stdio: "pipe" });
    const pages = await Promise.all(origins.map(pagesOf));
    return {
      names: NAMES,
      /** One entry per node, in the form that `visitor` expects. */
      nodes: origins.map((origin, at) => ({ origin, url: pages[at].url })),
      kill: (at) => processes[at].kill(),
      async startAgain(at) {
        processes[at] = start(at);
        await ready(processes[at], at);
      },
      async stop() {
        for (const each of pages) each.close();
        await stop();
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
