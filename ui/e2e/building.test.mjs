// Building on the canvas: interaction counts for a database workflow, notes and the minimap.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { ask, launch, looks, NARROW, open, setUp, visitor, WIDE } from "./browser.mjs";
import { startNode } from "./node.mjs";
import { startPostgres } from "./postgres.mjs";
import { hasFocus } from "./walks.mjs";
import { ORDERS, toPostgres } from "./walks/postgres.mjs";

let node, browser, page, server;
before(async () => {
  server = await startPostgres();
  server.sql(ORDERS);
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await server?.stop();
});

const button = (name) => page.getByRole("button", { name, exact: true });
const note = (id) => page.locator(`[data-note="${id}"]`);

test("builds a workflow into a ten-column PostgreSQL table in at most 25 interactions", async () => {
  const count = await toPostgres(page, server.url());
  const row = "7|Ann|ann@example.com|12.50|EUR|paid|2026-12-20 10:00:00+00|NO|3|by the door";
  assert.equal(server.sql("SET timezone = 'UTC'; SELECT * FROM orders"), row);
  assert.ok(count <= 25, `${count} interactions`);
});

test("notes can be written, moved, colored, copied and undone by keyboard and pointer", async () => {
  await ask(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "noted",
      nodes: [
        { id: "in", type: "source", ref_id: "noted-in", x: 0, y: 0 },
        { id: "out", type: "sink", ref_id: "noted-out", x: 352, y: 0 },
      ],
      edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
    },
    sources: [{ id: "noted-in", type: "webhook", config: { path: "noted" } }],
    sinks: [{ id: "noted-out", type: "file", config: { filename: "noted.ndjson" } }],
  });
  await open(page, "/workflows/noted/edit");
  await button("Add note").click();
  await hasFocus(page, '[data-note="note-1"] textarea');
  await page.keyboard.type("<b>Orders</b>\nfrom the shop");
  await note("note-1").getByRole("button", { name: "Blue" }).click();
  const bar = note("note-1").getByRole("button", { name: /^Note: <b>Orders/ });
  const at = await bar.boundingBox();
  await page.mouse.move(at.x + 20, at.y + 10);
  await page.mouse.down();
  await page.mouse.move(at.x + 120, at.y + 90, { steps: 4 });
  await page.mouse.up();
  const moved = await bar.boundingBox();
  assert.deepEqual([moved.x - at.x, moved.y - at.y].map(Math.round), [100, 80]);
  await bar.press("ArrowDown");
  await bar.press("Shift+ArrowRight");
  await page.keyboard.press("Control+c");
  await page.keyboard.press("Control+v");
  await note("note-2").waitFor();
  await bar.press("Control+z");
  await note("note-2").waitFor({ state: "detached" });
  assert.deepEqual(await looks(page, ".workbench-middle"), []);
  // The note is saved in the draft and also appears in the list view.
  await page.getByText(/draft saved/).waitFor();
  for (const size of [NARROW, WIDE]) {
    await page.setViewportSize(size);
    await open(page, "/workflows/noted/edit");
    await note("note-1").getByText("<b>Orders</b>").waitFor();
  }
});

test("on a phone, notes can be written, colored and restored, and do not cover steps", async () => {
  await page.setViewportSize(NARROW);
  await open(page, "/workflows/noted/edit");
  await button("Add note").click();
  await hasFocus(page, '[data-note="note-2"] textarea');
  await page.keyboard.type("From the train");
  await note("note-2").getByRole("button", { name: "Pink" }).click();
  await note("note-1").getByRole("button", { name: "Remove note" }).click();
  await note("note-1").waitFor({ state: "detached" });
  await button("Undo").click();
  await note("note-1").waitFor();
  assert.deepEqual(await looks(page, ".workbench-middle"), []);
  await page.setViewportSize(WIDE);
  await page.locator(".note", { hasText: "From the train" }).waitFor();
  const [first, written] = [
    await page.locator('[data-id="in"]').boundingBox(),
    await note("note-2").boundingBox(),
  ];
  assert.ok(written.y > first.y + first.height);
});

test("the minimap toggles by shortcut, navigates on click and is remembered", async () => {
  const nodes = Array.from({ length: 12 }, (_, at) => ({ id: `n${at}`, type: "filter", x: 352 * at, y: 0 }));
  await ask(page, "PUT", "/api/workflows/wide/draft", { document: { id: "wide", nodes, edges: [] } });
  await open(page, "/workflows/wide/edit?node=n0");
  const overview = page.getByRole("img", { name: /^Graph minimap/ });
  await page.locator('[data-id="n0"]').focus();
  await page.keyboard.press("m");
  await overview.waitFor();
  const { x, y, width, height } = await overview.boundingBox();
  await page.mouse.click(x + width - 15, y + height / 2);
  await page.waitForFunction(() => {
    const last = document.querySelector('[data-id="n11"]').getBoundingClientRect();
    return last.right < window.innerWidth;
  });
  await page.reload();
  await page.locator('[data-id="n0"]').waitFor();
  assert.equal(await button("Minimap").getAttribute("aria-pressed"), "true");
  await button("Fit view").click();
  await overview.waitFor({ state: "detached" });
});
