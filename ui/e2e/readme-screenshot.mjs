// Saves the screenshot of the README and the manual: `node e2e/readme-screenshot.mjs ../docs/images/workflow.png`.
import { launch, open, setUp, still, visitor } from "./browser.mjs";
import { post } from "./furnish.mjs";
import { startNode } from "./node.mjs";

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
const browser = await launch();
try {
  const page = await visitor(browser, node, { viewport: { width: 1440, height: 720 } });
  await setUp(page, node);
  await open(page, "/workflows/orders");
  // Rates take a few seconds to appear.
  const end = Date.now() + 10_000;
  for (let id = 0; Date.now() < end; id += 1)
    await post(node, "orders", [JSON.stringify({ id, email: "ann@shop.example", total: (id * 37) % 1000 })]);
  await page.evaluate(still);
  await page.screenshot({ path: process.argv[2] });
} finally {
  await browser.close();
  await node.stop();
}
