// Saves the screenshot of the README and the manual: `node e2e/readme-screenshot.mjs ../docs/images/workflow.png`.
import { launchBrowser, openPage, completeSetup, waitForTransitions, newPage } from "./fixtures/browser.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { startRedis } from "./fixtures/redis.mjs";

const postgres = await startPostgres();
const redis = await startRedis();

const workflow = `workflow:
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

const node = await startNode({ workflows: { "orders.yaml": workflow } });
const browser = await launchBrowser();
try {
  const page = await newPage(browser, node, { viewport: { width: 1440, height: 730 } });
  await completeSetup(page, node);
  await waitForStatus(page, "orders", (status) => status.state === "running");
  await openPage(page, "/workflows/orders");
  // Rates take a few seconds to appear.
  const end = Date.now() + 10_000;
  for (let id = 0; Date.now() < end; id += 1)
    await postWebhook(node, "orders", [
      JSON.stringify({ id, email: "ann@shop.example", total: (id * 37) % 1000 }),
    ]);
  await page.evaluate(waitForTransitions);
  await page.screenshot({ path: process.argv[2] });
} finally {
  await browser.close();
  await node.stop();
  await postgres.stop();
  await redis.stop();
}
