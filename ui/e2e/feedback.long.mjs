// The UI reports accurately: message outcomes, rejected senders, outages and user input.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  MOBILE,
  DESKTOP,
  apiRequest,
  launchBrowser,
  auditPage,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { startAcceptingService } from "./fixtures/mock-services.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { waitForFocus } from "./journeys/first-message.mjs";
import { waitFor, waitForValue } from "./fixtures/wait.mjs";

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const button = (name) => page.getByRole("button", { name, exact: true });

/** Creates and starts a workflow from a webhook to a sink. */
async function startWorkflow(id, sink, { steps = [], ...settings } = {}) {
  const ids = ["in", ...steps.map((item) => item.id), "out"];
  const nodes = [
    { id: "in", type: "source", ref_id: `${id}-in` },
    ...steps,
    { id: "out", type: "sink", ref_id: `${id}-out` },
  ];
  const edges = ids
    .slice(1)
    .map((to, index) => ({ id: `${ids[index]}-${to}`, source_id: ids[index], target_id: to }));
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: { id, nodes, edges, ...settings },
    sources: [{ id: `${id}-in`, type: "webhook", config: { path: id } }],
    sinks: [{ id: `${id}-out`, ...sink }],
  });
  await apiRequest(page, "POST", `/api/workflows/${id}/start`);
  await waitForStatus(page, id, (status) => status.state === "running");
}

test("a filtered message is not reported as delivered, and its filter is named", async () => {
  const dropTests = { id: "real", type: "filter", config: { field: "test", operator: "!=", value: "true" } };
  await startWorkflow(
    "filtered",
    { type: "file", config: { filename: "filtered.ndjson" } },
    { steps: [dropTests] },
  );
  await openPage(page, "/workflows/filtered");
  await button("Send test message").click();
  const accepted = page.getByTestId("accepted");
  await accepted.locator('[data-end="filtered"]', { hasText: "Filtered out by real" }).waitFor();
  await accepted.locator('[data-sink="filtered-out"][data-delivery="filtered"]').waitFor();
  await page.getByLabel("Test message").fill('{"test": false}');
  await button("Send test message").click();
  await accepted.locator('[data-sink="filtered-out"][data-delivery="delivered"]').waitFor();
  const [sink] = (await apiRequest(page, "GET", "/api/workflows/filtered/status")).sinks;
  assert.deepEqual([sink.next, sink.delivered], [2, 1]);
});

test("an unreachable sink is shown in the list and on its page, and backpressure is shown at the source", async () => {
  const service = await startAcceptingService();
  const sink = { name: "Accounting", type: "http", config: { url: service.url } };
  const buffer = { type: "ring", messages: 1 };
  await startWorkflow("full", sink, { buffer, acknowledge: "delivered" });
  service.close();
  const sent = [postWebhook(node, "full", ["{}"]), postWebhook(node, "full", ["{}"])];
  const [rejection] = await Promise.any(sent.map((item) => item.catch((error) => [error])));
  assert.match(rejection.message, /503/);
  await openPage(page, "/sinks");
  await page.locator('[data-row="full-out"]', { hasText: "1 message pending" }).waitFor();
  await openPage(page, "/sinks/full-out");
  await page
    .locator('[data-workflow="full"]', { hasText: /Connection refused|cannot connect to/i })
    .waitFor();
  assert.deepEqual(await auditPage(page), []);
  await page.setViewportSize(DESKTOP);
  // With two errors, the summary shows the first and the list shows both.
  await openPage(page, "/workflows/full");
  await page.getByTestId("causes").getByText("Sink Accounting").waitFor();
  for (const path of ["/", "/sources", "/sources/full-in", "/workflows/full"]) {
    await openPage(page, path);
    await page
      .getByText(/rejecting senders/)
      .first()
      .waitFor();
  }
});

test("a replaced secret receives focus and is saved with Enter", async () => {
  const receivedKeys = [];
  const server = createServer((request, response) => {
    receivedKeys.push([request.headers["x-key"], request.headers["x-other"]].join());
    request.resume();
    request.on("end", () => response.end());
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  server.unref();
  const url = `http://127.0.0.1:${server.address().port}/`;
  await startWorkflow("secret", {
    type: "http",
    config: { url, headers: { "X-Key": "old", "X-Other": "other" } },
  });
  await openPage(page, "/sinks/secret-out");
  await page.getByRole("button", { name: "Remove headers X-Other" }).click();
  await page.getByRole("button", { name: "Replace: Value" }).first().click();
  await waitForFocus(page, 'input[type="password"]');
  await page.keyboard.type("new secret");
  await page.keyboard.press("Enter");
  await page.getByText("Saved: secret-out").waitFor();
  await waitForStatus(page, "secret", (status) => status.state === "running");
  await waitFor(
    () => `the new secret among ${receivedKeys}`,
    async () => {
      await postWebhook(node, "secret", ["{}"]).catch(() => undefined);
      return receivedKeys.at(-1) === "new secret,";
    },
  );
  server.closeAllConnections();
  server.close();
});

test("a name keeps its spaces, and the ID is derived from it", async () => {
  await openPage(page, "/workflows/-new");
  await page
    .getByRole("option", { name: /^Webhook/ })
    .first()
    .click();
  await page.getByRole("button", { name: "Add after webhook" }).click();
  await page.getByRole("option", { name: /^File/ }).first().click();
  await button("Publish").click();
  const name = page.getByRole("dialog").getByLabel("Name");
  await name.click();
  await page.keyboard.press("Control+a");
  await page.keyboard.type("Big orders");
  await waitForValue(() => name.inputValue(), "Big orders");
  await button("Publish only").click();
  await page.waitForURL(/\/workflows\/big-orders\/edit/);
  assert.equal((await apiRequest(page, "GET", "/api/workflows/big-orders")).name, "Big orders");
});

test("detects a file's format and links to the keys that override it", async () => {
  const file = join(node.directory, "bestellungen.csv");
  const rows = ["Bestellungen im März", "", "Nr;Kunde;Betrag", "1;Müller;1.234,56", "2;Café;99,90"];
  writeFileSync(file, rows.join("\r\n"), "latin1");
  await openPage(page, "/sources/-new?type=file");
  await page.getByLabel("File or directory").fill(file);
  const found = page.getByTestId("found");
  await found.getByText("not JSON").waitFor();
  await found.getByRole("button", { name: "format" }).click();
  await waitForFocus(page, "select");
  await page.getByLabel("Format", { exact: true }).selectOption("csv");
  for (const text of ["windows-1252", "semicolons", "decimal comma", "on line 3"])
    await found.getByText(text).waitFor();
  // The field is collapsed until the link is clicked.
  await found.getByRole("button", { name: "encoding" }).click();
  await waitForFocus(page, '[id="/config/encoding"]');
});

test("a filter accepts a decimal separator", async () => {
  const big = { id: "big", type: "filter", config: { field: "total", operator: ">", value: "1000" } };
  await startWorkflow("comma", { type: "file", config: { filename: "comma.ndjson" } }, { steps: [big] });
  await openPage(page, "/workflows/comma/edit?node=big");
  await page.getByRole("button", { name: "Advanced" }).first().click();
  await page.getByLabel("decimal").selectOption("comma");
  await button("Publish").click();
  await page.getByRole("dialog").getByRole("button", { name: "Publish", exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  const { nodes } = await apiRequest(page, "GET", "/api/workflows/comma");
  assert.equal(nodes[1].config.conditions[0].decimal, "comma");
});

test("adds a step on a phone by touch and by keyboard", async () => {
  await page.setViewportSize(MOBILE);
  await openPage(page, "/workflows/big-orders/edit");
  await page.getByRole("button", { name: "Add after webhook" }).click();
  await page.getByRole("option", { name: /^Filter/ }).click();
  await page.getByRole("button", { name: "Remove", exact: true }).waitFor();
  await page.getByRole("button", { name: "Close", exact: true }).click();
  await page.getByRole("button", { name: "Add after filter" }).focus();
  await page.keyboard.press("Enter");
  await page.getByRole("option", { name: /^Set fields/ }).waitFor();
  await page.keyboard.type("set fields");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "mapping", exact: true }).waitFor();
  assert.deepEqual(await auditPage(page), []);
  await page.setViewportSize(DESKTOP);
});
