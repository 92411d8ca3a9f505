// Saves the screenshot of the README and the manual: `node e2e/readme-screenshot.mjs ../docs/images/workflow.png`.
import { launchBrowser, openPage, completeSetup, waitForTransitions, newPage } from "./fixtures/browser.mjs";
import { postWebhook } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";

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
  - { id: review, name: Large orders, type: file, config: { filename: review.ndjson } }
  - { id: archive, name: Other orders, type: file, config: { filename: archive.ndjson } }
`;

const node = await startNode({ workflows: { "orders.yaml": workflow } });
const browser = await launchBrowser();
try {
  const page = await newPage(browser, node, { viewport: { width: 1440, height: 720 } });
  await completeSetup(page, node);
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
}
