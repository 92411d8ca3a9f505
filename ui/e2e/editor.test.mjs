// The workflow editor against a real node: common tasks with interaction counts, and concurrent editing.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  PASSWORD,
  createUser,
  apiRequest,
  launchBrowser,
  logIn,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { startNode } from "./fixtures/node.mjs";
import {
  buildByKeyboard,
  buildByMouse,
  buildFromTemplate,
  waitForFocus,
  messages,
} from "./journeys/first-message.mjs";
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
const box = (id) => page.locator(`.react-flow__node[data-id="${id}"]`);
const focused = (selector) => waitForFocus(page, selector);

test("a template delivers a transformed first message to a file in four interactions", async () => {
  const count = await buildFromTemplate(page);
  const [message] = messages(node, "data/webhook-to-file.ndjson");
  assert.equal(message.status, "received");
  assert.ok(count <= 4, `${count} interactions`);
});

test("builds a workflow from scratch by mouse in at most 15 interactions", async () => {
  const count = await buildByMouse(page);
  assert.equal(messages(node, "data/workflow.ndjson")[0].seen, true);
  assert.ok(count <= 15, `${count} interactions`);
});

test("builds a workflow from scratch by keyboard in at most 15 interactions", async () => {
  const count = await buildByKeyboard(page);
  assert.equal(messages(node, "data/workflow-2.ndjson")[0].seen, true);
  assert.ok(count <= 15, `${count} interactions`);
});

test("previews a step's output next to its settings and marks the changes (D5, D7)", async () => {
  await openPage(page, "/workflows/workflow/edit?node=mapping");
  await page.getByText("mock data").waitFor();
  await page.getByLabel("Value").fill("source.item");
  await page.locator('tr[data-kind="added"]', { hasText: /seen.*"book"/ }).waitFor();
  await page.getByRole("textbox", { name: "Name", exact: true }).fill("item");
  await page.getByLabel("Value").fill("pen");
  await page.locator('tr[data-kind="changed"]', { hasText: /"book".*"pen"/ }).waitFor();

  const hasDraft = async () => (await page.request.get("/api/workflows/workflow/draft")).ok();
  await waitFor("the draft to be saved", hasDraft);
  await page.getByRole("button", { name: "Undo" }).click();
  await waitFor("the draft to be deleted", async () => !(await hasDraft()));
});

test("an undo during an unconfirmed save survives a reload", async () => {
  const draftPath = "/api/workflows/workflow/draft";
  const hasDraft = async () => (await page.request.get(draftPath)).ok();
  await openPage(page, "/workflows/workflow/edit");
  await box("mapping").click();
  await page.keyboard.press("Escape");
  await focused('[data-id="mapping"]');

  // The server stores the draft, but the page never gets its response.
  await page.route(`**${draftPath}?exact=true`, (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  });
  await page.keyboard.press("Control+c");
  await page.keyboard.press("Control+v");
  await waitFor("the draft to be saved", hasDraft);
  await page.keyboard.press("Control+z");
  await box("mapping-2").waitFor({ state: "detached" });

  await page.reload();
  await box("mapping").waitFor();
  await waitFor("the draft to be deleted", async () => !(await hasDraft()));
  assert.equal(await box("mapping-2").count(), 0);
});

test("an invalid edge shows its reason while being drawn", async () => {
  await openPage(page, "/workflows/workflow/edit");
  const from = await box("mapping").locator(".react-flow__handle.source").boundingBox();
  const to = await box("webhook").boundingBox();
  await page.mouse.move(from.x + 5, from.y + 5);
  await page.mouse.down();
  await page.mouse.move(to.x + 100, to.y + 30, { steps: 8 });
  await page.getByText("a source cannot have inputs").waitFor();
  await page.mouse.up();
  assert.equal(await page.locator(".react-flow__edge").count(), 2);
});

test("supports undo, redo, copy and paste, and keeps the draft across reloads", async () => {
  await openPage(page, "/workflows/workflow/edit");
  await box("mapping").click();
  await page.keyboard.press("Escape");
  await focused('[data-id="mapping"]');
  await page.keyboard.press("Control+c");
  await page.keyboard.press("Control+v");
  await box("mapping-2").waitFor();
  await page.keyboard.press("Control+z");
  await box("mapping-2").waitFor({ state: "detached" });
  await page.keyboard.press("Control+y");
  await box("mapping-2").waitFor();
  await page.getByText("1 unpublished change").waitFor();
  await page.getByText(/draft saved/).waitFor();
  await page.reload();
  await box("mapping-2").waitFor();
  assert.match(await page.getByTestId("live").innerText(), /^v1 live since \d\d:\d\d:\d\d/);
});

test("the More menu opens by keyboard each time, and returns the focus to its button", async () => {
  await openPage(page, "/workflows/workflow/edit");
  await button("More").focus();
  for (let time = 0; time < 2; time += 1) {
    await page.keyboard.press("Enter");
    await focused('[role="menu"], [role="menuitem"]');
    await page.keyboard.press("Escape");
    await page.getByRole("menu").waitFor({ state: "detached" });
    await focused('button[aria-label="More"]');
  }
});

test("an unmet delivery guarantee is flagged on its edge, with the reason", async () => {
  await openPage(page, "/workflows/workflow/edit?settings=true");
  await page.getByLabel("repeats").selectOption("idempotent");
  await page.locator("[data-refused]", { hasText: "at least once" }).waitFor();
  await page.getByRole("button", { name: /^\d+ errors?$/ }).click();
  await page
    .getByText(/weaker than the required/)
    .first()
    .waitFor();
});

test("a conflicting publish shows the other author and both changes, and loses nothing (D2, D4)", async () => {
  await createUser(page, "mara", "Editor");
  const other = await newPage(browser, node);
  await other.goto("/login");
  await logIn(other, "mara", PASSWORD);
  await other.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  for (const item of [page, other]) {
    await openPage(item, "/workflows/workflow-2/edit?node=mapping");
    await item.getByLabel("Value").waitFor();
  }
  await other.getByLabel("Value").fill("mara");
  await page.getByLabel("Value").fill("mine");
  await other.getByRole("button", { name: "Publish", exact: true }).click();
  await other.getByRole("dialog").getByRole("button", { name: "Publish", exact: true }).click();
  await other.getByRole("dialog").waitFor({ state: "hidden" });
  await page.getByText("mara published v2 after you started editing").waitFor();
  await button("Publish").click();
  await page.getByTestId("conflict").getByText('"seen": "mara"').waitFor();
  await page.getByTestId("conflict").getByText('"seen": "mine"').waitFor();
  assert.match(JSON.stringify(await apiRequest(page, "GET", "/api/workflows/workflow-2")), /"mara"/);
  await button("Overwrite with mine").click();
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  assert.match(JSON.stringify(await apiRequest(page, "GET", "/api/workflows/workflow-2")), /"mine"/);
  await other.context().close();
});

test("merges non-overlapping concurrent changes", async () => {
  await openPage(page, "/workflows/workflow-2/edit?node=mapping");
  await page.getByLabel("Value").fill("together");
  const bundle = await apiRequest(page, "GET", "/api/workflows/workflow-2/export");
  bundle.workflow.max_retries = 7;
  await apiRequest(page, "POST", "/api/workflows/import?replace=true", bundle);
  await button("Publish").click();
  await button("Merge changes").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("mapping").first().waitFor();
  await dialog.getByRole("button", { name: "Publish", exact: true }).click();
  await dialog.waitFor({ state: "hidden" });
  const saved = await apiRequest(page, "GET", "/api/workflows/workflow-2");
  assert.equal(saved.document?.max_retries ?? saved.max_retries, 7);
  assert.match(JSON.stringify(saved), /"together"/);
});

/** Runs in the page: counts the rendered edges, and those that do not attach to their steps. */
function countDetachedEdges() {
  const rect = (id) => document.querySelector(`.react-flow__node[data-id="${id}"]`).getBoundingClientRect();
  const offsets = [...document.querySelectorAll(".react-flow__edge")].flatMap((edge) => {
    const path = edge.querySelector(".react-flow__edge-path")?.getBoundingClientRect();
    const [from, to] = edge.dataset.id.split("-").map(rect);
    return path ? [Math.abs(path.left - from.right) + Math.abs(path.right - to.left)] : [];
  });
  return { drawn: offsets.length, detached: offsets.filter((offset) => offset > 20).length };
}

test("edges of a large graph attach to their steps at every zoom level", LONG, async () => {
  const ids = Array.from({ length: 120 }, (_, index) => `n${index}`);
  const [first, last] = [ids[0], ids.at(-1)];
  const config = { field: "index", operator: ">=", value: "0" };
  const nodes = ids.map((id, index) => ({ id, type: "filter", config, x: 352 * index, y: 0 }));
  nodes[0] = { id: first, type: "source", ref_id: "long-in", x: 0, y: 0 };
  nodes[119] = { ...nodes[119], type: "sink", ref_id: "long-out", config: undefined };
  const edges = ids
    .slice(1)
    .map((id, index) => ({ id: `n${index}-${id}`, source_id: `n${index}`, target_id: id }));
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: { id: "long", nodes, edges },
    sources: [{ id: "long-in", type: "generator", config: { rate: 1 } }],
    sinks: [{ id: "long-out", type: "file", config: { filename: "long.ndjson" } }],
  });
  await openPage(page, "/workflows/long/edit");
  await box(last).waitFor();
  const sketch = page.locator(".sketch-wires");
  assert.equal((await sketch.getAttribute("d")).match(/M/g).length, edges.length);
  const { x, y, width, height } = await sketch.boundingBox();
  await page.mouse.move(x + width / 2, y + height / 2);
  await box("n60").waitFor();
  await waitFor("attached edges near the pointer", async () => {
    const { drawn, detached } = await page.evaluate(countDetachedEdges);
    return drawn > 0 && detached === 0;
  });
  await openPage(page, `/workflows/long/edit?node=${first}`);
  await page.locator('.canvas:not([data-size="dots"])').waitFor();
  await waitFor("attached edges in the viewport only", async () => {
    const { drawn, detached } = await page.evaluate(countDetachedEdges);
    return drawn > 0 && drawn < edges.length && detached === 0;
  });
});

test("the editor is read-only for a Viewer and explains why", async () => {
  await createUser(page, "vera", "Viewer");
  const viewer = await newPage(browser, node);
  await viewer.goto("/login");
  await logIn(viewer, "vera", PASSWORD);
  await viewer.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  await openPage(viewer, "/workflows/workflow-2/edit?node=mapping");
  await viewer.getByText("Editing requires the Editor role").waitFor();
  assert.equal(await viewer.getByLabel("Value").isDisabled(), true);
  assert.equal(await viewer.getByRole("button", { name: "Publish", exact: true }).count(), 0);
  await viewer.context().close();
});

test("autocompletes VRL and reports conflicting settings", async () => {
  await openPage(page, "/workflows/workflow/edit?node=mapping");
  await page.getByText("mock data").waitFor();
  const program = page.getByRole("combobox", { name: "vrl" });
  await program.click();
  await page.keyboard.type(".loud = upc");
  await page.getByRole("option", { name: "upcase(value)" }).waitFor();
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await page.keyboard.type(".it");
  await page.getByRole("option", { name: ".item" }).click();
  await page.keyboard.type(")");
  await waitForValue(() => program.inputValue(), ".loud = upcase(.item)");
  // The program conflicts with the fields that were set earlier.
  await page
    .getByText(/cannot be combined with vrl/)
    .first()
    .waitFor();
});

test(
  "workflows built from scratch get their own paths and files, derived from their names",
  LONG,
  async () => {
    const option = (name) => page.getByRole("option", { name }).first();
    for (const [name, id] of [
      ["Shop orders", "shop-orders"],
      ["Shop clicks", "shop-clicks"],
    ]) {
      await openPage(page, "/workflows");
      await button("Create workflow").click();
      await page.getByRole("menuitem", { name: "From scratch" }).click();
      await option(/^Webhook/).click();
      await page.getByRole("button", { name: "Add after webhook" }).click();
      await option(/^File/).click();
      await page
        .getByText(/data\/workflow-\d+\.ndjson/)
        .first()
        .waitFor();
      await button("Publish").click();
      await page.getByRole("dialog").getByLabel("Name").fill(name);
      await button("Publish and start").click();
      await page.waitForURL(`**/workflows/${id}/edit*`);
      const { sources, sinks } = await apiRequest(page, "GET", `/api/workflows/${id}/export`);
      assert.deepEqual([sources[0].config.path, sinks[0].config.filename], [id, `data/${id}.ndjson`]);
    }
  },
);
