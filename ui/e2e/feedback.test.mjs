// The UI reports accurately: message outcomes, rejected senders, outages and user input.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { NARROW, WIDE, ask, launch, looks, open, setUp, visitor } from "./browser.mjs";
import { takingService } from "./fleet.mjs";
import { post, until } from "./furnish.mjs";
import { startNode } from "./node.mjs";
import { hasFocus } from "./walks.mjs";

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const button = (name) => page.getByRole("button", { name, exact: true });

/** Creates and starts a workflow from a webhook to a sink. */
async function begin(id, sink, { middle = [], ...more } = {}) {
  const ids = ["in", ...middle.map((each) => each.id), "out"];
  const nodes = [
    { id: "in", type: "source", ref_id: `${id}-in` },
    ...middle,
    { id: "out", type: "sink", ref_id: `${id}-out` },
  ];
  const edges = ids.slice(1).map((to, at) => ({ id: `${ids[at]}-${to}`, source_id: ids[at], target_id: to }));
  await ask(page, "POST", "/api/workflows/import", {
    workflow: { id, nodes, edges, ...more },
    sources: [{ id: `${id}-in`, type: "webhook", config: { path: id } }],
    sinks: [{ id: `${id}-out`, ...sink }],
  });
  await ask(page, "POST", `/api/workflows/${id}/start`);
  await until(page, id, (status) => status.state === "running");
}

test("a filtered message is not reported as delivered, and its filter is named", async () => {
  const real = { id: "real", type: "filter", config: { field: "test", operator: "!=", value: "true" } };
  await begin("filtered", { type: "file", config: { filename: "filtered.ndjson" } }, { middle: [real] });
  await open(page, "/workflows/filtered");
  await button("Send test message").click();
  const accepted = page.getByTestId("accepted");
  await accepted.locator('[data-end="filtered"]', { hasText: "Filtered out by real" }).waitFor();
  await accepted.locator('[data-sink="filtered-out"][data-delivery="filtered"]').waitFor();
  await page.getByLabel("Test message").fill('{"test": false}');
  await button("Send test message").click();
  await accepted.locator('[data-sink="filtered-out"][data-delivery="delivered"]').waitFor();
  const [sink] = (await ask(page, "GET", "/api/workflows/filtered/status")).sinks;
  assert.deepEqual([sink.next, sink.delivered], [2, 1]);
});

test("an unreachable sink is shown in the list and on its page, and backpressure is shown at the source", async () => {
  const service = await takingService();
  const sink = { name: "Accounting", type: "http", config: { url: service.url } };
  const buffer = { type: "ring", messages: 1 };
  await begin("full", sink, { buffer, acknowledge: "delivered" });
  service.close();
  const sent = [post(node, "full", ["{}"]), post(node, "full", ["{}"])];
  const [refused] = await Promise.any(sent.map((each) => each.catch((error) => [error])));
  assert.match(refused.message, /503/);
  await open(page, "/sinks");
  await page.locator('[data-row="full-out"]', { hasText: "1 message pending, no data lost" }).waitFor();
  await open(page, "/sinks/full-out");
  await page
    .locator('[data-workflow="full"]', { hasText: /Connection refused|cannot connect to/i })
    .waitFor();
  assert.deepEqual(await looks(page), []);
  await page.setViewportSize(WIDE);
  // With two errors, the summary shows the first and the list shows both.
  await open(page, "/workflows/full");
  await page.getByTestId("causes").getByText("Sink Accounting").waitFor();
  for (const path of ["/", "/sources", "/sources/full-in", "/workflows/full"]) {
    await open(page, path);
    await page
      .getByText(/rejecting senders/)
      .first()
      .waitFor();
  }
});

test("a replaced secret receives focus and is saved with Enter", async () => {
  const seen = [];
  const server = createServer((asked, answer) => {
    seen.push([asked.headers["x-key"], asked.headers["x-other"]].join());
    asked.resume();
    asked.on("end", () => answer.end());
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  server.unref();
  const url = `http://127.0.0.1:${server.address().port}/`;
  await begin("secret", { type: "http", config: { url, headers: { "X-Key": "old", "X-Other": "other" } } });
  await open(page, "/sinks/secret-out");
  await page.getByRole("button", { name: "Remove headers X-Other" }).click();
  await page.getByRole("button", { name: "Replace: Value" }).first().click();
  await hasFocus(page, 'input[type="password"]');
  await page.keyboard.type("new secret");
  await page.keyboard.press("Enter");
  await page.getByText("Saved: secret-out").waitFor();
  await until(page, "secret", (status) => status.state === "running");
  const end = Date.now() + 30_000;
  while (seen.at(-1) !== "new secret,") {
    assert.ok(Date.now() < end, `${seen}`);
    await post(node, "secret", ["{}"]).catch(() => undefined);
    await page.waitForTimeout(200);
  }
  server.closeAllConnections();
  server.close();
});

test("a name keeps its spaces, and the ID is derived from it", async () => {
  await open(page, "/workflows/-new");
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
  assert.equal(await name.inputValue(), "Big orders");
  await button("Publish only").click();
  await page.waitForURL(/\/workflows\/big-orders\/edit/);
  assert.equal((await ask(page, "GET", "/api/workflows/big-orders")).name, "Big orders");
});

test("detects a file's format and links to the keys that override it", async () => {
  const file = join(node.directory, "bestellungen.csv");
  const rows = ["Bestellungen im März", "", "Nr;Kunde;Betrag", "1;Müller;1.234,56", "2;Café;99,90"];
  writeFileSync(file, rows.join("\r\n"), "latin1");
  await open(page, "/sources/-new?type=file");
  await page.getByLabel("local_path").fill(file);
  const found = page.getByTestId("found");
  await found.getByText("not JSON").waitFor();
  await found.getByRole("button", { name: "format" }).click();
  await hasFocus(page, "select");
  await page.getByLabel("format", { exact: true }).selectOption("csv");
  for (const said of ["windows-1252", "semicolons", "decimal comma", "on line 3"])
    await found.getByText(said).waitFor();
  // The field is collapsed until the link is clicked.
  await found.getByRole("button", { name: "encoding" }).click();
  await hasFocus(page, '[id="/config/encoding"]');
});

test("a filter accepts a decimal separator", async () => {
  const big = { id: "big", type: "filter", config: { field: "total", operator: ">", value: "1000" } };
  await begin("comma", { type: "file", config: { filename: "comma.ndjson" } }, { middle: [big] });
  await open(page, "/workflows/comma/edit?node=big");
  await page.getByRole("button", { name: "Advanced settings (1)" }).first().click();
  await page.getByLabel("decimal").selectOption("comma");
  await button("Publish").click();
  await page.getByRole("dialog").getByRole("button", { name: "Publish", exact: true }).click();
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  const { nodes } = await ask(page, "GET", "/api/workflows/comma");
  assert.equal(nodes[1].config.conditions[0].decimal, "comma");
});

test("adds a step on a phone by touch and by keyboard", async () => {
  await page.setViewportSize(NARROW);
  await open(page, "/workflows/big-orders/edit");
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
  assert.deepEqual(await looks(page), []);
  await page.setViewportSize(WIDE);
});
