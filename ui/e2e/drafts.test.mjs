// Drafts: previews stay out of live views, errors link to their fields, and large graphs are editable.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { apiRequest, launchBrowser, openPage, completeSetup, newPage } from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { bundle } from "./bench/large-graph.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { waitForFocus } from "./journeys/first-message.mjs";
import { waitFor, waitForValue } from "./fixtures/wait.mjs";

const notes = {
  workflow: {
    id: "notes",
    nodes: [
      { id: "in", type: "source", ref_id: "notes-in" },
      { id: "mark", type: "mapping", config: { fields: { seen: true } } },
      { id: "out", type: "sink", ref_id: "notes-file" },
    ],
    edges: [
      { id: "in-mark", source_id: "in", target_id: "mark" },
      { id: "mark-out", source_id: "mark", target_id: "out" },
    ],
  },
  sources: [{ id: "notes-in", type: "webhook", config: { path: "notes" } }],
  sinks: [{ id: "notes-file", type: "file", config: { filename: "notes.ndjson" } }],
};

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import", notes);
  await apiRequest(page, "POST", "/api/workflows/notes/start");
  await waitForStatus(page, "notes", (status) => status.state === "running");
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const button = (name) => page.getByRole("button", { name, exact: true });

test("D5: a preview message is marked as such and never appears in the live view", async () => {
  const live = await page.context().newPage();
  await openPage(live, "/workflows/notes?edge=in-mark");
  await live.getByText("Listening").waitFor();
  await openPage(page, "/workflows/notes/edit?node=mark");
  await page.locator("[data-origin=mock]").waitFor();
  await button("Edit message").click();
  await page.getByRole("textbox", { name: "Message", exact: true }).fill('{"only": "tried"}');
  await page.locator("[data-origin=pinned]").waitFor();
  await page.getByRole("row", { name: /only.*"tried"/ }).waitFor();
  await postWebhook(node, "notes", ['{"really": "sent"}']);
  const rows = live.getByRole("list", { name: "Messages, newest first" }).getByRole("button");
  await rows.filter({ hasText: '"really": "sent"' }).waitFor();
  assert.equal(await rows.count(), 1);
  const status = await waitForStatus(page, "notes", ({ sinks }) => sinks[0]?.backlog === 0);
  assert.equal(status.next, 1);
  await live.close();
});

test("D8: a type error is found without running, links to its field and blocks publishing", async () => {
  const { nodes, edges } = notes.workflow;
  const invalid = { id: "mark", type: "filter", config: { field: "amount", operator: "about", value: "1" } };
  const document = { nodes: nodes.map((item) => (item.id === "mark" ? invalid : item)), edges };
  await apiRequest(page, "PUT", "/api/workflows/faulty/draft", { document });
  await openPage(page, "/workflows/faulty/edit");
  await page.getByTestId("problems").click();
  await page.getByRole("button", { name: "mark › Operator" }).click();
  await waitForFocus(page, "select[aria-invalid=true]");
  await button("Publish").click();
  await button("Publish and start").click();
  await page.getByRole("dialog").getByRole("button", { name: "mark › " }).first().waitFor();
  assert.equal((await apiRequest(page, "GET", "/api/workflows?search=faulty")).total, 0);
});

test("D20: a 500-step graph can be opened, searched and edited", async () => {
  await apiRequest(page, "POST", "/api/workflows/import", bundle());
  await page.goto("/workflows/big/edit?node=keep-0-0");
  await page.getByLabel("Step name").waitFor();
  await page.keyboard.press("Escape");
  await waitForFocus(page, '[data-id="keep-0-0"]');
  await page.keyboard.press("c");
  await page.getByRole("combobox", { name: "Connect keep-0-0 to" }).fill("out-13");
  await page.getByRole("option", { name: /^out-13/ }).waitFor();
  await waitForValue(() => page.getByRole("option").count(), 1);
  const draftSaved = page.waitForResponse(
    (response) => response.request().method() === "PUT" && response.url().endsWith("/draft?exact=true"),
  );
  await page.keyboard.press("Enter");
  assert.equal((await draftSaved).ok(), true);
  const { document } = await apiRequest(page, "GET", "/api/workflows/big/draft");
  assert.ok(document.edges.some((edge) => edge.source_id === "keep-0-0" && edge.target_id === "out-13"));
});

test("the picker for an off-screen step opens within the viewport", LONG, async () => {
  const first = page.locator('[data-id="keep-0-0"]');
  await first.focus();
  const { x, width } = await page.locator(".canvas").boundingBox();
  // The gap between two rows of steps is empty canvas.
  const gap = (await first.boundingBox()).y - 6;
  await page.mouse.move(x + width - 20, gap);
  await page.mouse.down();
  await page.mouse.move(x + 20, gap, { steps: 5 });
  await page.mouse.up();
  await waitFor("the step to leave the viewport", async () => {
    const bounds = await first.boundingBox();
    return bounds.x + bounds.width < x;
  });
  await page.keyboard.press("c");
  const picker = page.getByRole("combobox", { name: "Connect keep-0-0 to" });
  await picker.waitFor();
  await waitFor("the picker to be in the viewport", async () => (await picker.boundingBox()).x >= x);
});

test(
  "D20: a zoomed-out graph mounts few steps, yet all are reachable by pointer, keyboard and box selection",
  LONG,
  async () => {
    await openPage(page, "/workflows/big/edit");
    await page.getByRole("button", { name: "Fit view" }).click();
    await page.locator(".canvas[data-sketch]").waitFor();
    const nodes = page.locator(".react-flow__node");
    const { x, y, width, height } = await page.locator(".sketch path").last().boundingBox();
    const canvas = await page.locator(".canvas").boundingBox();
    assert.ok(x >= canvas.x && x + width <= canvas.x + canvas.width, "the whole graph is in view");
    assert.ok((await nodes.count()) < 50);

    const middle = page.locator('[data-id^="keep-"][data-id$="-17"].react-flow__node').first();
    assert.equal(await middle.count(), 0);
    await page.mouse.move(x + width / 2, y + height / 2);
    const id = await middle.getAttribute("data-id");
    await page.locator(`[data-id="${id}"]`).click();
    await waitForValue(() => page.getByLabel("Step name").inputValue(), id);
    await page.keyboard.press("Escape");
    await waitForFocus(page, `[data-id="${id}"]`);
    for (let step = 0; step < 10; step += 1) await page.keyboard.press("ArrowRight");
    const [far, next] = [id.replace(/17$/, "27"), id.replace(/17$/, "28")];
    await waitForFocus(page, `[data-id="${far}"]`);
    await page.keyboard.press("e");
    await waitForFocus(page, `[data-id="${far}-${next}"]`);

    await page.getByRole("button", { name: "Fit view" }).click();
    await page.keyboard.down("Shift");
    await page.mouse.move(x - 10, y - 10);
    await page.mouse.down();
    await page.mouse.move(x + width + 10, y + height + 10, { steps: 5 });
    await page.mouse.up();
    await page.keyboard.up("Shift");
    await page
      .locator(".react-flow__node.selected")
      .nth(bundle().workflow.nodes.length - 1)
      .waitFor();
  },
);
