// The page of the README's image shows both sinks and no backlog. It does not check where each order went.
import assert from "node:assert/strict";
import { test } from "node:test";
import { completeSetup, launchBrowser, newPage, openPage } from "./fixtures/browser.mjs";
import { saveManualImage } from "./fixtures/manual-image.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { startRedis } from "./fixtures/redis.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";

const ORDERS = 1000;

const workflow = (postgres, redis) => `edition: 2
workflow:
  id: orders
  name: Route orders by size
  nodes:
    - { id: webhook, type: source, ref_id: shop }
    - { id: mask-email, type: mapping, config: { fields: { email: "***" } } }
    - { id: by-total, type: router, config: { rules: [{ label: large, vrl: "to_float!(.total) > 900" }] } }
    - { id: review, type: sink, ref_id: review }
    - { id: archive, type: sink, ref_id: archive }
  edges:
    - { id: a, source_id: webhook, target_id: mask-email }
    - { id: b, source_id: mask-email, target_id: by-total }
    - { id: c, source_id: by-total, target_id: review, config: { label: large } }
    - { id: d, source_id: by-total, target_id: archive, config: { label: default } }
sources:
  - { id: shop, name: Shop webhook, type: webhook, config: { path: orders } }
sinks:
  - { id: review, name: Large orders, type: redis, config: { addr: "${redis.address}", stream: review } }
  - { id: archive, name: Other orders, type: postgres, config: { connection_string: "${postgres.url()}", table: orders } }
`;

test("shows a running workflow with both of its branches", async (t) => {
  const postgres = await startPostgres();
  t.after(() => postgres.stop());
  const redis = await startRedis();
  t.after(() => redis.stop());
  const node = await startNode({ workflows: { "orders.yaml": workflow(postgres, redis) } });
  t.after(() => node.stop());
  const browser = await launchBrowser();
  t.after(() => browser.close());

  const page = await newPage(browser, node, { viewport: { width: 1440, height: 730 } });
  await completeSetup(page, node);
  await waitForStatus(page, "orders", (status) => status.state === "running");
  await openPage(page, "/workflows/orders");

  for (let id = 0; id < ORDERS; id += 1) {
    const order = { id, email: "ann@shop.example", total: (id * 37) % ORDERS };
    await postWebhook(node, "orders", [JSON.stringify(order)]);
  }
  await page.getByTestId("headline").getByText("Running", { exact: true }).waitFor();
  await saveManualImage(page, "workflow");

  assert.match(await page.locator("[data-id=review]").innerText(), /Large orders/);
  assert.match(await page.locator("[data-id=archive]").innerText(), /Other orders/);
  await page.getByTestId("headline").getByText("no backlog").waitFor();
});
