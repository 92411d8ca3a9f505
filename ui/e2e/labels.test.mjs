// Tags, favorites, list filters and bulk actions on sinks.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { ask, launch, looks, open, setUp, visitor, WIDE } from "./browser.mjs";
import { startNode } from "./node.mjs";

const COUNT = 6;
const nameOf = (at) => `sink-${at}`;

const bundle = {
  workflow: {
    id: "orders",
    nodes: [
      { id: "in", type: "source", ref_id: "orders-in" },
      { id: "out", type: "sink", ref_id: nameOf(0) },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  },
  sources: [{ id: "orders-in", type: "generator", config: { rate: 1 } }],
  sinks: [{ id: nameOf(0), type: "stdout", config: {} }],
};

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
  await ask(page, "POST", "/api/workflows/import?replace=true", bundle);
  for (let at = 1; at < COUNT; at += 1)
    await ask(page, "POST", "/api/sinks", {
      id: nameOf(at),
      type: "file",
      config: { filename: `${at}.jsonl` },
    });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const row = (name) => page.getByRole("row", { name });
const report = () => page.getByTestId("report");
const tick = (at) => page.getByRole("checkbox", { name: `Select ${nameOf(at)}` }).click();
const tagsOf = async (path) => (await ask(page, "GET", path)).tags ?? [];

test("tags a workflow by keyboard, and the tag links to a filtered list", async () => {
  await open(page, "/workflows/orders");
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
  await open(page, "/sinks");
  for (const names of [[1], [1, 2]]) {
    for (const at of names) await tick(at);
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
    .getByText(`1 skipped (tags already up to date): ${nameOf(1)}`)
    .waitFor();
  assert.deepEqual(await tagsOf(`/api/sinks/${nameOf(2)}`), ["eu"]);
});

test("saves favorites, filters by them and clears an empty filter", async () => {
  await open(page, "/sinks");
  const star = page.getByRole("button", { name: `Favorite: ${nameOf(3)}` });
  await star.press("Enter");
  await page.getByRole("button", { name: `Favorite: ${nameOf(3)}`, pressed: true }).waitFor();
  await open(page, "/sinks?favourite=true");
  await row(nameOf(3)).waitFor();
  assert.equal(await row(/sink-/).count(), 1);
  await open(page, "/sinks?favourite=true&tag=eu");
  await page.getByText(`No results (${COUNT} total)`).waitFor();
  await page.getByRole("button", { name: "Clear filters" }).last().click();
  await row(nameOf(1)).waitFor();
  assert.equal(await row(/sink-/).count(), COUNT);
});

test("filters sinks by type and workflows by state", async () => {
  await open(page, "/sinks?type=stdout");
  await row(nameOf(0)).waitFor();
  assert.equal(await row(/sink-/).count(), 1);
  await open(page, "/workflows?active=true");
  await page.getByText("No results (1 total)").waitFor();
});

test("tags, favorites and filters are accessible in every theme and width", async () => {
  await open(page, "/sinks?tag=eu");
  assert.deepEqual(await looks(page), []);
  await page.setViewportSize(WIDE);
});

test("D16: deletes all matches except the one that a workflow uses", async () => {
  await open(page, "/sinks?search=sink");
  await page.getByRole("checkbox", { name: `Select all ${COUNT} on this page` }).click();
  await page.getByRole("button", { name: "Delete", exact: true }).click();
  const dialog = page.getByRole("dialog", { name: `Delete ${COUNT} sinks?` });
  await dialog.getByRole("button", { name: "Delete" }).click();
  await report()
    .getByText(`Delete: ${COUNT - 1} succeeded, 1 skipped, 0 failed`)
    .waitFor();
  await report()
    .getByText(`1 skipped (used by a workflow): ${nameOf(0)}`)
    .waitFor();
  assert.equal((await ask(page, "GET", "/api/sinks?limit=1")).total, 1);
});
