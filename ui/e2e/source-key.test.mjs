// I16: a source's page shows what a new key does to its workflow before it saves the key.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { apiRequest, completeSetup, launchBrowser, newPage, openPage } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { freePort } from "./fixtures/port.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";

const workflow = (deadPort) => `edition: 3
id: orders
source: { id: hook, type: webhook, path: orders, key_field: customer }
sink: { type: http, url: "http://127.0.0.1:${deadPort}/" }
`;

let node, browser, page;

before(async () => {
  node = await startNode({ workflows: { "orders.yaml": workflow(await freePort()) } });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

const button = (name, within = page) => within.getByRole("button", { name, exact: true });
const savedKey = async () => (await apiRequest(page, "GET", "/api/sources/hook")).config.key_field;

test("saves a source's new key only once its plan is confirmed", async () => {
  await waitForStatus(page, "orders", (status) => status.sinks.length === 1);
  await postWebhook(node, "orders", [JSON.stringify({ customer: "a", shop: "b" })]);
  await openPage(page, "/sources/hook");
  await page.getByText(/^Advanced/).click();
  await page.locator('[id="/config/key_field"]').fill("shop");

  const dialog = page.getByRole("dialog");
  await button("Save").click();
  await dialog.getByText("keep their old keys").waitFor();
  await button("Cancel", dialog).click();
  await dialog.waitFor({ state: "detached" });
  assert.equal(await savedKey(), "customer");

  await button("Save").click();
  await button("Save", dialog).click();
  await page.getByText("Saved: hook").waitFor();
  assert.equal(await savedKey(), "shop");
});

test("refuses a header that the waiting message lacks, and plans nothing for the same key", async () => {
  await waitForStatus(page, "orders", (status) => status.sinks[0]?.blocked);
  const { type, config } = await apiRequest(page, "GET", "/api/sources/hook");
  const plan = (next) => apiRequest(page, "POST", "/api/sources/hook/plan", { type, config: next });
  assert.deepEqual((await plan(config)).effects, []);

  const { refusal } = await plan({ ...config, key_field: undefined, key_header: "x-shop" });
  assert.match(refusal, /^workflow `orders`: .*all keys would wait/);
});
