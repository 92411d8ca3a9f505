// An on-call engineer opens an alert's link on a phone and finds the cause.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, looks, NARROW, setUp, visitor } from "./browser.mjs";
import { startNode } from "./node.mjs";
import { alerted, causeOfLetters, causeOfStall, FLAGS } from "./walks/alert.mjs";

let node, browser, phone, links;
before(async () => {
  node = await startNode({ flags: FLAGS });
  browser = await launch();
  const page = await visitor(browser, node);
  await setUp(page, node);
  links = await alerted(page, node);
  const storageState = await page.context().storageState();
  phone = await visitor(browser, node, { viewport: NARROW, storageState });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

test("an alert's link leads to the unreachable sink in at most 2 interactions", async () => {
  const count = await causeOfStall(phone, links);
  assert.ok(count <= 2, `${count} interactions`);
});

test("an alert's link leads to the rejecting sink in at most 2 interactions, and to its dead letters in one click", async () => {
  const count = await causeOfLetters(phone, links);
  assert.ok(count <= 2, `${count} interactions`);
  assert.deepEqual(await looks(phone), []);
  await phone.getByRole("link", { name: "7 at sink “Shop”" }).click();
  await phone.getByRole("button", { name: /^Replay all 7 matching/ }).waitFor();
});
