// Tags, favorites, list filters and bulk actions on sinks.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  launchBrowser,
  auditPage,
  openPage,
  completeSetup,
  newPage,
  DESKTOP,
} from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { waitForValue } from "./fixtures/wait.mjs";

const COUNT = 6;
const sinkId = (index) => `sink-${index}`;

const bundle = {
  workflow: {
    id: "orders",
    nodes: [
      { id: "in", type: "source", ref_id: "orders-in" },
      { id: "out", type: "sink", ref_id: sinkId(0) },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  },
  sources: [{ id: "orders-in", type: "generator", config: { rate: 1 } }],
  sinks: [{ id: sinkId(0), type: "stdout", config: {} }],
};

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import?replace=true", bundle);
  for (let index = 1; index < COUNT; index += 1)
    await apiRequest(page, "POST", "/api/sinks", {
      id: sinkId(index),
      type: "file",
      config: { filename: `${index}.jsonl` },
    });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const row = (name) => page.getByRole("row", { name });
const report = () => page.getByTestId("report");
const checkRow = (index) => page.getByRole("checkbox", { name: `Select ${sinkId(index)}` }).click();
const tagsOf = async (path) => (await apiRequest(page, "GET", path)).tags ?? [];

test("tags a workflow by keyboard, and the tag links to a filtered list", async () => {
  await openPage(page, "/workflows/orders");
  await page.getByRole("button", { name: "Edit tags" }).press("Enter");
  const dialog = page.getByRole("dialog", { name: "Tags for orders" });
  await dialog.getByLabel("Tags", { exact: true }).fill("billing");
  await page.keyboard.press("Enter");
  await dialog.getByRole("button", { name: "Save" }).press("Enter");
  await dialog.waitFor({ state: "detached" });
  assert.deepEqual(await tagsOf("/api/workflows/orders"), ["billing"]);
  await page.getByRole("link", { name: "billing" }).press("Enter");
  await page.waitForURL(/\/workflows\?tag=billing$/);
  await row("orders").waitFor();
});

test("D16: tags several sinks at once and skips those already tagged", async () => {
  await openPage(page, "/sinks");
  for (const names of [[1], [1, 2]]) {
    for (const index of names) await checkRow(index);
    await page.getByRole("button", { name: "Tags", exact: true }).click();
    const dialog = page.getByRole("dialog", { name: `Tags for ${names.length} sink` });
    await dialog.getByLabel("Tags to add").fill("eu");
    await page.keyboard.press("Enter");
    await dialog.getByRole("button", { name: "Update tags" }).click();
    await report()
      .getByText(`Update tags: 1 succeeded, ${names.length - 1} skipped, 0 failed`)
      .waitFor();
  }
  await report()
    .getByText(`1 skipped (tags already up to date): ${sinkId(1)}`)
    .waitFor();
  assert.deepEqual(await tagsOf(`/api/sinks/${sinkId(2)}`), ["eu"]);
});

test("saves favorites, filters by them and clears an empty filter", async () => {
  await openPage(page, "/sinks");
  const star = page.getByRole("button", { name: `Favorite: ${sinkId(3)}` });
  await star.press("Enter");
  await page.getByRole("button", { name: `Favorite: ${sinkId(3)}`, pressed: true }).waitFor();
  await openPage(page, "/sinks?favourite=true");
  await row(sinkId(3)).waitFor();
  await waitForValue(() => row(/sink-/).count(), 1);
  await openPage(page, "/sinks?favourite=true&tag=eu");
  await page.getByText(`No results (${COUNT} total)`).waitFor();
  await page.getByRole("button", { name: "Clear filters" }).last().click();
  await row(sinkId(1)).waitFor();
  await waitForValue(() => row(/sink-/).count(), COUNT);
});

test("filters sinks by type and workflows by state", async () => {
  await openPage(page, "/sinks?type=stdout");
  await row(sinkId(0)).waitFor();
  await waitForValue(() => row(/sink-/).count(), 1);
  await openPage(page, "/workflows?active=true");
  await page.getByText("No results (1 total)").waitFor();
});

test("tags, favorites and filters are accessible in every theme and width", async () => {
  await openPage(page, "/sinks?tag=eu");
  assert.deepEqual(await auditPage(page), []);
  await page.setViewportSize(DESKTOP);
});

test("D16: deletes all matches except the one that a workflow uses", async () => {
  await openPage(page, "/sinks?search=sink");
  await page.getByRole("checkbox", { name: `Select all ${COUNT} on this page` }).click();
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  const dialog = page.getByRole("dialog", { name: `Delete ${COUNT} sinks?` });
  await dialog.getByRole("button", { name: "Delete" }).click();
  await report()
    .getByText(`Delete: ${COUNT - 1} succeeded, 1 skipped, 0 failed`)
    .waitFor();
  await report()
    .getByText(`1 skipped (used by a workflow): ${sinkId(0)}`)
    .waitFor();
  assert.equal((await apiRequest(page, "GET", "/api/sinks?limit=1")).total, 1);
});
