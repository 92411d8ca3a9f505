// A failing sink and its cause are visible immediately.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, setUp, visitor } from "./browser.mjs";
import { WORKFLOWS } from "./furnish.mjs";
import { startNode } from "./node.mjs";
import { person } from "./person.mjs";

const ID = "invoices-to-a-service-that-is-away";

let node, browser, page;
before(async () => {
  node = await startNode({ workflows: WORKFLOWS });
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

test("a failing sink is named on the dashboard, and its cause is at most two clicks away", async () => {
  const by = person(page);
  const attention = page.getByRole("region", { name: "Needs attention" });
  await attention.getByText("“Accounting”").first().waitFor();
  await by.click(attention.getByRole("link", { name: ID }));
  await page.getByRole("heading", { name: ID, level: 1 }).waitFor();
  await page.getByText("127.0.0.1:9").first().waitFor();
  assert.ok(by.count() <= 2, `${by.count()} interactions`);
});
