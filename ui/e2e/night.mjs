// A recorded incident scenario: a sink outage, a node restart and a permanent node loss.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { ask } from "./browser.mjs";
import { post, until } from "./furnish.mjs";

const IDS = ["invoices", "orders", "parcels"];

/** Messages sent to each workflow before the first incident. */
const BEFORE = 5;

/** The display name of a workflow's sink. */
export const nameOf = (id) => `Service for ${id}`;

const bundle = (id, url, worker) => ({
  workflow: {
    id,
    acknowledge: "durable",
    ...worker,
    nodes: [
      { id: "in", type: "source", ref_id: `${id}-in` },
      { id: "out", type: "sink", ref_id: `${id}-out` },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  },
  sources: [{ id: `${id}-in`, type: "webhook", config: { path: id } }],
  sinks: [{ id: `${id}-out`, name: nameOf(id), type: "http", config: { url } }],
});

/** A service that records its input, and can be stopped and restarted on the same port. */
async function service() {
  const taken = [];
  const make = () =>
    createServer(async (asked, answer) => {
      taken.push({ body: await text(asked), atMs: Date.now() });
      answer.end();
    });
  const listen = async (server, port) => {
    await new Promise((resolve) => server.listen(port, "127.0.0.1", resolve));
    // Do not keep the test process alive.
    server.unref();
  };
  let server = make();
  await listen(server, 0);
  const { port } = server.address();
  return {
    url: `http://127.0.0.1:${port}/`,
    taken,
    async open() {
      server = make();
      await listen(server, port);
    },
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}

/** Sends a message like a real client, retrying while the workflow has no owner. */
const insist = (node, path, message) =>
  comes(`${path} takes a message`, () =>
    post(node, path, [JSON.stringify(message)]).then(
      () => true,
      (error) => {
        if (!error.message.includes("503")) throw error;
      },
    ),
  );

/** Waits until `holds` returns true. It may be asynchronous. */
async function comes(what, holds) {
  const end = Date.now() + 45_000;
  for (;;) {
    const found = await holds();
    if (found) return found;
    if (Date.now() > end) throw new Error(`it does not come to it: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** Runs one workflow on each node. The cluster assigns the first and may move it; the others are pinned. */
async function begin(page, services) {
  const start = async (id, worker = {}) => {
    services[id] = await service();
    await ask(page, "POST", "/api/workflows/import", bundle(id, services[id].url, worker));
    await ask(page, "POST", `/api/workflows/${id}/start`);
    return (await until(page, id, (status) => status.state === "running")).node;
  };
  const [free, ...others] = IDS;
  const goes = await start(free);
  const { data: workers } = await ask(page, "GET", "/api/workers");
  const rest = workers.filter(({ name }) => name !== goes);
  for (const [at, id] of others.entries()) await start(id, { worker_id: rest[at].id });
  return [goes, ...rest.map(({ name }) => name)];
}

/** Runs the scenario with `page`'s session, and returns the times and counts that it recorded. */
export async function night(page, cluster) {
  // The default one-minute alert delay is longer than the whole scenario.
  await ask(page, "PUT", "/api/settings/alert_rules", { value: { node_gone: { after: "2s" } } });
  const services = {};
  const [goes, returns, stays] = await begin(page, services);
  const [moved, resumed, held] = IDS;
  const indexOf = (name) => cluster.names.indexOf(name);
  const node = cluster.nodes[indexOf(stays)];
  await page.goto(node.url);
  const sent = Object.fromEntries(IDS.map((id) => [id, 0]));
  const send = async (id, count) => {
    for (const last = sent[id] + count; sent[id] < last;) await insist(node, id, { number: ++sent[id] });
  };
  const delivered = (id) => comes(`all of ${id}`, () => services[id].taken.length >= sent[id]);
  for (const id of IDS) await send(id, BEFORE);
  for (const id of IDS) await delivered(id);

  const outage = { workflow: held, waited: 23, fromMs: Date.now() };
  services[held].close();
  await send(held, outage.waited);
  await comes("an outage that is told", async () => {
    const { data } = await ask(page, "GET", `/api/timeline?workflow=${held}`);
    return data.some((event) => event.kind === "sink_away");
  });

  const restart = { node: returns, fromMs: Date.now() };
  await cluster.kill(indexOf(returns));
  await cluster.startAgain(indexOf(returns));
  restart.untilMs = Date.now();
  await until(page, resumed, (status) => status.state === "running");
  await send(resumed, 4);
  await delivered(resumed);

  await services[held].open();
  await delivered(held);
  outage.untilMs = services[held].taken[BEFORE].atMs;

  const takeover = { workflow: moved, from: goes, fromMs: Date.now() };
  await cluster.kill(indexOf(goes));
  await until(page, moved, (status) => {
    takeover.to = status.node;
    return status.node !== goes && status.state === "running";
  });
  takeover.untilMs = Date.now();
  await send(moved, 6);
  await delivered(moved);
  // Nodes record events every few seconds, so wait for the last one.
  await comes("a takeover that is told", async () => {
    const { data } = await ask(page, "GET", "/api/timeline");
    const kinds = data.map(({ kind }) => kind);
    const lasts = data.some((event) => event.kind === "sink_away" && event.until_ms == null);
    return kinds.includes("workflow_taken_over") && kinds.includes("alert") && !lasts;
  });
  const taken = Object.fromEntries(
    IDS.map((id) => [id, services[id].taken.map(({ body }) => JSON.parse(body).number)]),
  );
  return { node, outage, restart, takeover, sent, taken };
}
