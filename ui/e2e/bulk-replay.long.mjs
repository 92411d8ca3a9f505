// Transforms and replays thousands of dead letters with one cause, counting interactions.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, auditPage, openPage, completeSetup, newPage, DESKTOP } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { expectEventually } from "./journeys/first-message.mjs";
import { fixAndReplayAll, fixedOrders, seedRejectedOrders } from "./journeys/replay-dead-letters.mjs";

const COUNT = 2_000;

let node, browser, page, service;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  service = await seedRejectedOrders(page, node, COUNT);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  service?.close();
});

test("replaces a value by keyboard and keeps the handwritten program", async () => {
  await openPage(page, "/dead-letters");
  await page.getByRole("button", { name: /^Replay: .*422/ }).press("Enter");
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("combobox", { name: /^Transform before replay/ }).fill('.by = "{tab}"');
  await dialog.getByRole("button", { name: /^currency / }).press("Enter");
  await page.keyboard.press("Tab");
  await page.keyboard.type("{EUR}");
  const difference = dialog.getByTestId("corrected").first();
  await difference.getByText('"currency": "{EUR}"').waitFor();
  await difference.getByText('"by": "{tab}"').waitFor();
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await page.setViewportSize(DESKTOP);
  await dialog.getByRole("button", { name: /^currency / }).press("Enter");
  await difference.getByText('"currency": "{EUR}"').waitFor({ state: "detached" });
  await page.keyboard.press("Escape");
  assert.equal(service.received.length, 0);
});

test(`${COUNT} dead letters are transformed and delivered in at most 8 interactions`, async () => {
  const count = await fixAndReplayAll(page);
  await expectEventually(node, () => service.received.toSorted((a, b) => a.id - b.id), fixedOrders(COUNT));
  assert.ok(count <= 8, `${count} interactions`);
});
