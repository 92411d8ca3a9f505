// Every type of push source accepts a test message.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  apiRequest,
  launchBrowser,
  auditPage,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";

const KEY = "a key that senders know";

const SOURCES = [
  { id: "hook", type: "webhook", config: { path: "all" } },
  { id: "graph", type: "graphql", config: { path: "all" } },
  { id: "calls", type: "grpc", config: { path: "/all", api_key: KEY } },
];

let browser;
before(async () => {
  browser = await launchBrowser();
});
after(() => browser?.close());

/** Starts a node with a workflow that uses all of them, and opens its page. */
async function startWithWorkflow(t, flags) {
  const node = await startNode({ flags });
  t.after(() => node.stop());
  const page = await newPage(browser, node);
  await completeSetup(page, node);
  const nodes = SOURCES.map(({ id }) => ({ id, type: "source", ref_id: id }));
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "all",
      nodes: [...nodes, { id: "out", type: "sink", ref_id: "lines" }],
      edges: nodes.map(({ id }) => ({ id: `${id}-out`, source_id: id, target_id: "out" })),
    },
    sources: SOURCES,
    sinks: [{ id: "lines", type: "file", config: { filename: "lines.ndjson" } }],
  });
  await apiRequest(page, "POST", "/api/workflows/all/start");
  await waitForStatus(page, "all", (status) => status.state === "running");
  await openPage(page, "/workflows/all");
  const sendPanel = (id) => page.getByRole("region", { name: `Send messages to ${id}` });
  const send = (id) => sendPanel(id).getByRole("button", { name: "Send test message" }).click();
  return { node, page, sendPanel, send };
}

test("sends test messages to webhook, GraphQL and gRPC sources; a wrong key does not end the session", async (t) => {
  const { node, page, sendPanel, send } = await startWithWorkflow(t, []);
  await sendPanel("calls").getByText("This node has no gRPC listener").waitFor();
  await send("calls");
  await sendPanel("calls").getByText("Enter the source's secret").waitFor();
  await sendPanel("calls").getByLabel("Source secret").fill("another key");
  await send("calls");
  await sendPanel("calls").getByRole("alert").getByText("API key:").waitFor();
  await sendPanel("calls").getByLabel("Source secret").fill(KEY);
  await sendPanel("calls").getByLabel("Test message").fill('{"total": 12.50}');
  for (const { id } of SOURCES) {
    await send(id);
    await sendPanel(id).getByTestId("accepted").locator("[data-end=delivered]").waitFor();
  }
  const lines = readFileSync(join(node.directory, "lines.ndjson"), "utf8").trim().split("\n");
  assert.deepEqual([lines.length, lines.at(-1)], [3, '{"total": 12.50}']);
  assert.deepEqual(await auditPage(page), []);

  await openPage(page, "/sources/hook");
  await page.getByRole("button", { name: "Send test message" }).click();
  await page.getByTestId("accepted").locator("[data-end=delivered]").waitFor();
});

test("shows a dedicated ingress address and delivers test messages to it", LONG, async (t) => {
  const { node, sendPanel, send } = await startWithWorkflow(t, ["--ingress-listen=127.0.0.1:0"]);
  for (const id of ["hook", "graph"]) {
    await send(id);
    await sendPanel(id).getByTestId("accepted").locator("[data-end=delivered]").waitFor();
  }
  const shown = await sendPanel("hook").locator("pre").first().innerText();
  assert.notEqual(new URL(shown).origin, node.origin);
  assert.equal((await fetch(shown, { method: "POST", body: "{}" })).status, 200);
});

test("shows an error instead of guessing when the address is unavailable", LONG, async (t) => {
  const { node, page, sendPanel } = await startWithWorkflow(t, []);
  const problem = { status: 500, detail: "the address is not known", code: "HMD-0001" };
  await page.route("**/api/sources/*/address", (route) => route.fulfill({ status: 500, json: problem }));
  await page.reload();
  for (const id of ["hook", "calls"]) await sendPanel(id).getByText(problem.detail).waitFor();
  assert.equal(await page.getByText("This node has no gRPC listener").count(), 0);
  assert.equal(await sendPanel("hook").getByText(node.origin).count(), 0);
});
