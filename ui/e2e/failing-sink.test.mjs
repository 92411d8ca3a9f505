// A failing sink and its cause are visible immediately.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, completeSetup, newPage } from "./fixtures/browser.mjs";
import { WORKFLOWS } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { countingUser } from "./journeys/counting-user.mjs";

const NAME = "Invoices";

let node, browser, page;
before(async () => {
  node = await startNode({ workflows: WORKFLOWS });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

test("a failing sink is named on the dashboard, and its cause is at most two clicks away", async () => {
  const user = countingUser(page);
  const attention = page.getByRole("region", { name: "Needs attention" });
  await attention.getByText("“Accounting”").first().waitFor();
  await user.click(attention.getByRole("link", { name: NAME }));
  await page.getByRole("heading", { name: NAME, level: 1 }).waitFor();
  await page.getByText("127.0.0.1:9").first().waitFor();
  assert.ok(user.count() <= 2, `${user.count()} interactions`);
});
