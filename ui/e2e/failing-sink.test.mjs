// A failing sink and its cause are visible immediately.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { apiRequest, launchBrowser, completeSetup, newPage, openPage } from "./fixtures/browser.mjs";
import { postWebhook, waitForStatus, WORKFLOWS } from "./fixtures/seed-data.mjs";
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

test("only the message that blocks a sink is sent to the dead-letter queue", async (t) => {
  const accepted = [];
  const service = createServer(async (request, response) => {
    const { n } = JSON.parse(await text(request));
    if (n !== 2) accepted.push(n);
    response.writeHead(n === 2 ? 500 : 200).end();
  }).listen(0, "127.0.0.1");
  await once(service, "listening");
  t.after(() => service.close().closeAllConnections());

  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "blocked",
      edition: 2,
      nodes: [
        { id: "in", type: "source", ref_id: "blocked-hook" },
        { id: "out", type: "sink", ref_id: "picky" },
      ],
      edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
    },
    sources: [{ id: "blocked-hook", type: "webhook", config: { path: "blocked" } }],
    sinks: [
      {
        id: "picky",
        name: "Picky",
        type: "http",
        config: { url: `http://127.0.0.1:${service.address().port}` },
      },
    ],
  });
  await apiRequest(page, "POST", "/api/workflows/blocked/start");
  await waitForStatus(page, "blocked", (status) => status.state === "running");
  for (const n of [1, 2, 3]) await postWebhook(node, "blocked", [JSON.stringify({ n })]);

  await openPage(page, "/workflows/blocked");
  await page.getByText("without a key are sent in order").waitFor();
  await page.getByRole("button", { name: "Dead-letter the blocking message…" }).click();
  await page.getByTestId("effects").getByText("dead-letter queue").waitFor();
  await page.getByRole("dialog").getByRole("button", { name: "Dead-letter the blocking message" }).click();

  await waitForStatus(page, "blocked", (status) => status.buffered === 0 && status.dead_letters === 1);
  assert.deepEqual(accepted, [1, 3]);
});
