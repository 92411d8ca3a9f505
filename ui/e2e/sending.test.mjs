// Every type of push source accepts a test message.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ask, launch, looks, open, setUp, visitor } from "./browser.mjs";
import { until } from "./furnish.mjs";
import { startNode } from "./node.mjs";

const KEY = "a key that senders know";

const SOURCES = [
  { id: "hook", type: "webhook", config: { path: "all" } },
  { id: "graph", type: "graphql", config: { path: "all" } },
  { id: "calls", type: "grpc", config: { path: "/all", api_key: KEY } },
];

let browser;
before(async () => {
  browser = await launch();
});
after(() => browser?.close());

/** Starts a node with a workflow that uses all of them, and opens its page. */
async function running(t, flags) {
  const node = await startNode({ flags });
  t.after(() => node.stop());
  const page = await visitor(browser, node);
  await setUp(page, node);
  const nodes = SOURCES.map(({ id }) => ({ id, type: "source", ref_id: id }));
  await ask(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "all",
      nodes: [...nodes, { id: "out", type: "sink", ref_id: "lines" }],
      edges: nodes.map(({ id }) => ({ id: `${id}-out`, source_id: id, target_id: "out" })),
    },
    sources: SOURCES,
    sinks: [{ id: "lines", type: "file", config: { filename: "lines.ndjson" } }],
  });
  await ask(page, "POST", "/api/workflows/all/start");
  await until(page, "all", (status) => status.state === "running");
  await open(page, "/workflows/all");
  const at = (id) => page.getByRole("region", { name: `Send messages to ${id}` });
  const send = (id) => at(id).getByRole("button", { name: "Send test message" }).click();
  return { node, page, at, send };
}

test("sends test messages to webhook, GraphQL and gRPC sources; a wrong key does not end the session", async (t) => {
  const { node, page, at, send } = await running(t, []);
  await at("calls").getByText("This node has no gRPC listener").waitFor();
  await send("calls");
  await at("calls").getByRole("alert").getByText("/api_key").waitFor();
  await at("calls").getByLabel("Source secret").fill(KEY);
  await at("calls").getByLabel("Test message").fill('{"total": 12.50}');
  for (const { id } of SOURCES) {
    await send(id);
    await at(id).getByTestId("accepted").locator("[data-end=delivered]").waitFor();
  }
  const lines = readFileSync(join(node.directory, "lines.ndjson"), "utf8").trim().split("\n");
  assert.deepEqual([lines.length, lines.at(-1)], [3, '{"total": 12.50}']);
  assert.deepEqual(await looks(page), []);

  await open(page, "/sources/hook");
  await page.getByRole("button", { name: "Send test message" }).click();
  await page.getByTestId("accepted").locator("[data-end=delivered]").waitFor();
});

test("shows a dedicated ingress address and delivers test messages to it", async (t) => {
  const { node, at, send } = await running(t, ["--ingress-listen=127.0.0.1:0"]);
  for (const id of ["hook", "graph"]) {
    await send(id);
    await at(id).getByTestId("accepted").locator("[data-end=delivered]").waitFor();
  }
  const shown = await at("hook").locator("pre").first().innerText();
  assert.notEqual(new URL(shown).origin, node.origin);
  assert.equal((await fetch(shown, { method: "POST", body: "{}" })).status, 200);
});

test("shows an error instead of guessing when the address is unavailable", async (t) => {
  const { node, page, at } = await running(t, []);
  const problem = { status: 500, detail: "the address is not known", code: "HMD-0001" };
  await page.route("**/api/sources/*/address", (route) => route.fulfill({ status: 500, json: problem }));
  await page.reload();
  for (const id of ["hook", "calls"]) await at(id).getByText(problem.detail).waitFor();
  assert.equal(await page.getByText("This node has no gRPC listener").count(), 0);
  assert.equal(await at("hook").getByText(node.origin).count(), 0);
});
