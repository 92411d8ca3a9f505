// An on-call engineer opens an alert's link on a phone and finds the cause.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, auditPage, MOBILE, completeSetup, newPage } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { triggerAlerts, diagnoseRejectingSink, diagnoseUnreachableSink } from "./journeys/diagnose-alert.mjs";

let node, browser, phone, links;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  const page = await newPage(browser, node);
  await completeSetup(page, node);
  links = await triggerAlerts(page, node);
  const storageState = await page.context().storageState();
  phone = await newPage(browser, node, { viewport: MOBILE, storageState });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

test("an alert's link leads to the unreachable sink in at most 2 interactions", async () => {
  const count = await diagnoseUnreachableSink(phone, links);
  assert.ok(count <= 2, `${count} interactions`);
});

test("an alert's link leads to the rejecting sink in at most 2 interactions, and to its dead letters in one click", async () => {
  const count = await diagnoseRejectingSink(phone, links);
  assert.ok(count <= 2, `${count} interactions`);
  assert.deepEqual(await auditPage(phone), []);
  await phone.getByRole("link", { name: "7 at sink “Shop”" }).click();
  await phone.getByRole("button", { name: /^Replay all 7 matching/ }).waitFor();
});
