// A workflow's live view: taps, errors, message traces and version changes.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  auditPage,
  launchBrowser,
  MOBILE,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";

/** Two sinks, the second of which is unreachable. */
const orders = {
  workflow: {
    id: "orders",
    acknowledge: "durable",
    nodes: [
      { id: "in", type: "source", ref_id: "orders-in" },
      { id: "mark", type: "mapping", config: { fields: { seen: true } } },
      { id: "out", type: "sink", ref_id: "orders-file" },
      { id: "away", type: "sink", ref_id: "orders-http" },
    ],
    edges: [
      { id: "in-mark", source_id: "in", target_id: "mark" },
      { id: "mark-out", source_id: "mark", target_id: "out" },
      { id: "in-away", source_id: "in", target_id: "away" },
    ],
  },
  sources: [{ id: "orders-in", type: "webhook", config: { path: "orders" } }],
  sinks: [
    { id: "orders-file", type: "file", config: { filename: "orders.ndjson" } },
    { id: "orders-http", type: "http", config: { url: "http://127.0.0.1:9/" } },
  ],
};

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import", orders);
  await apiRequest(page, "POST", "/api/workflows/orders/start");
  await waitForStatus(page, "orders", (status) => status.state === "running");
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const panel = () => page.getByTestId("panel");
const rows = () => panel().getByRole("list", { name: "Messages, newest first" }).getByRole("button");

test("a failing sink is identified within two clicks from the dashboard", async () => {
  await postWebhook(node, "orders", ['{"order": 1}']);
  await openPage(page, "/");
  await page.getByTestId("sentence").getByRole("link", { name: "orders", exact: true }).click();
  const headline = page.getByTestId("headline");
  await headline.getByText("orders-http").first().waitFor();
  await headline.getByText("Connection refused").first().waitFor();
  await headline.getByRole("button", { name: "Show in graph" }).click();
  await panel().getByText("First failure").waitFor();
});

test("a live tap shows a message with its exact digits (D13)", async () => {
  await openPage(page, "/workflows/orders?edge=in-mark");
  await panel().getByText("Listening").waitFor();
  await postWebhook(node, "orders", ['{"order": 9007199254740993}']);
  await rows().filter({ hasText: "9007199254740993" }).waitFor();
});

test("tap rows pause on hover, and the filter is applied on the server", async () => {
  await openPage(page, "/workflows/orders?edge=in-mark&contains=keep");
  await panel().getByText("Listening").waitFor();
  await postWebhook(node, "orders", ['{"n": "keep-1"}', '{"n": "drop"}']);
  await rows().filter({ hasText: "keep-1" }).hover();
  await postWebhook(node, "orders", ['{"n": "keep-2"}']);
  await panel().getByText("1 new").waitFor();
  assert.equal(await rows().count(), 1);
  await page.mouse.move(0, 0);
  await rows().filter({ hasText: "keep-2" }).waitFor();
  assert.equal(await rows().count(), 2);
});

test("clicking a message shows its full trace and delivery status", async () => {
  await openPage(page, "/workflows/orders?edge=mark-out");
  await panel().getByText("Listening").waitFor();
  await postWebhook(node, "orders", ['{"order": 7}']);
  await rows()
    .filter({ hasText: /"order": ?7/ })
    .click();
  const trace = page.getByTestId("journey");
  await trace.locator('[data-step="mark"]').getByText("seen", { exact: true }).waitFor();
  await trace.locator('[data-sink="orders-file"][data-delivery="delivered"]').waitFor();
  await trace.locator('[data-sink="orders-http"][data-delivery="pending"]').waitFor();
});

test("a version's diff is one click from the timeline, and rollback takes two more", async () => {
  const { etag, ...document } = await apiRequest(page, "GET", "/api/workflows/orders");
  await page.evaluate(
    async ([etag, document]) => {
      const me = await (await fetch("/api/me")).json();
      const headers = { "Content-Type": "application/json", "X-CSRF-Token": me.csrf_token, "If-Match": etag };
      const body = JSON.stringify({ ...document, name: "Renamed" });
      await fetch("/api/workflows/orders", { method: "PUT", headers, body });
    },
    [etag, document],
  );
  await openPage(page, "/workflows/orders");
  await page.getByRole("link", { name: "View changes in v2" }).first().click();
  await page.getByRole("button", { name: "Roll back to v1" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Roll back" }).click();
  await page.getByText("Rolled back to v1").waitFor();
});

test(
  "the live view passes axe in every theme and width; the narrow layout has a table and can stop the workflow",
  LONG,
  async () => {
    for (const search of ["", "?edge=in-mark", "?node=away", "?view=table"]) {
      await openPage(page, `/workflows/orders${search}`);
      assert.deepEqual(await auditPage(page), [], search);
    }

    await page.setViewportSize(MOBILE);
    await page.getByRole("table", { name: "Steps" }).waitFor();
    await page.getByRole("button", { name: "Stop orders" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Stop" }).click();
    await waitForStatus(page, "orders", (status) => status.state === "stopped");
  },
);

test("reports a lost node and the age of the data", async () => {
  await openPage(page, "/workflows/orders");
  await node.stop();
  await page.getByTestId("lost").waitFor();
  await page.getByTestId("stale").waitFor();
});
