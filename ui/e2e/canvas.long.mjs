// Building on the canvas: interaction counts for a database workflow, notes and the minimap.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  launchBrowser,
  auditPage,
  MOBILE,
  openPage,
  completeSetup,
  newPage,
  DESKTOP,
} from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { waitForValue } from "./fixtures/wait.mjs";
import { waitForFocus } from "./journeys/first-message.mjs";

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
const note = (id) => page.locator(`[data-note="${id}"]`);

test("notes can be written, moved, colored, copied and undone by keyboard and pointer", async () => {
  await apiRequest(page, "POST", "/api/workflows/import", {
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
  await openPage(page, "/workflows/noted/edit");
  await button("Add note").click();
  await waitForFocus(page, '[data-note="note-1"] textarea');
  await page.keyboard.type("<b>Orders</b>\nfrom the shop");
  await note("note-1").getByRole("button", { name: "Blue" }).click();
  const bar = note("note-1").getByRole("button", { name: /^Note: <b>Orders/ });
  const origin = await bar.boundingBox();
  await page.mouse.move(origin.x + 20, origin.y + 10);
  await page.mouse.down();
  await page.mouse.move(origin.x + 120, origin.y + 90, { steps: 4 });
  await page.mouse.up();
  await waitForValue(async () => {
    const moved = await bar.boundingBox();
    return [moved.x - origin.x, moved.y - origin.y].map(Math.round).join();
  }, "100,80");
  await bar.press("ArrowDown");
  await bar.press("Shift+ArrowRight");
  await page.keyboard.press("Control+c");
  await page.keyboard.press("Control+v");
  await note("note-2").waitFor();
  await bar.press("Control+z");
  await note("note-2").waitFor({ state: "detached" });
  assert.deepEqual(await auditPage(page, ".workbench-middle"), []);
  // The note is saved in the draft and also appears in the list view.
  await page.getByText(/draft saved/).waitFor();
  for (const size of [MOBILE, DESKTOP]) {
    await page.setViewportSize(size);
    await openPage(page, "/workflows/noted/edit");
    await note("note-1").getByText("<b>Orders</b>").waitFor();
  }
});

test("on a phone, notes can be written, colored and restored, and do not cover steps", async () => {
  await page.setViewportSize(MOBILE);
  await openPage(page, "/workflows/noted/edit");
  await button("Add note").click();
  await waitForFocus(page, '[data-note="note-2"] textarea');
  await page.keyboard.type("From the train");
  await note("note-2").getByRole("button", { name: "Pink" }).click();
  await note("note-1").getByRole("button", { name: "Remove note" }).click();
  await note("note-1").waitFor({ state: "detached" });
  await button("Undo").click();
  await note("note-1").waitFor();
  assert.deepEqual(await auditPage(page, ".workbench-middle"), []);
  await page.setViewportSize(DESKTOP);
  await page.locator(".note", { hasText: "From the train" }).waitFor();
  const [first, written] = [
    await page.locator('[data-id="in"]').boundingBox(),
    await note("note-2").boundingBox(),
  ];
  assert.ok(written.y > first.y + first.height);
});

test("the minimap toggles by shortcut, navigates on click and is remembered", async () => {
  const nodes = Array.from({ length: 12 }, (_, origin) => ({
    id: `n${origin}`,
    type: "filter",
    x: 352 * origin,
    y: 0,
  }));
  await apiRequest(page, "PUT", "/api/workflows/wide/draft", { document: { id: "wide", nodes, edges: [] } });
  await openPage(page, "/workflows/wide/edit?node=n0");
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
