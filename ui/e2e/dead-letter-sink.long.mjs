// Selecting a dead-letter sink in the workflow settings.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { apiRequest, launchBrowser, openPage, completeSetup, newPage } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";

const bundle = {
  workflow: {
    id: "orders",
    nodes: [
      { id: "in", type: "source", ref_id: "posted" },
      { id: "out", type: "sink", ref_id: "lines" },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  },
  sources: [{ id: "posted", type: "webhook", config: { path: "orders" } }],
  sinks: [{ id: "lines", type: "file", config: { filename: "orders.ndjson" } }],
};

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import", bundle);
  const deadLetters = {
    id: "letters",
    name: "Letters",
    type: "file",
    config: { filename: "letters.ndjson" },
  };
  await apiRequest(page, "POST", "/api/sinks", deadLetters);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

test("selects and publishes a dead-letter sink that is not in the graph", async () => {
  await openPage(page, "/workflows/orders/edit?settings=true");
  const sink = page.getByLabel("Dead-letter sink");
  await sink.selectOption("letters");
  assert.equal(await sink.getByRole("option", { name: "lines", includeHidden: true }).count(), 0);
  await page.getByLabel("Prioritize DLQ").selectOption({ label: "Yes" });
  await page.getByRole("button", { name: "Publish", exact: true }).click();
  await page.getByRole("button", { name: "Publish only" }).click();
  await page.getByText("v2 published").waitFor();
  const { workflow } = await apiRequest(page, "GET", "/api/workflows/orders/export");
  assert.equal(workflow.dead_letter_sink_id, "letters");
  assert.equal(workflow.prioritize_dlq, true);
});
