// I16: a sink that is down is removed with its backlog, while the workflow keeps taking webhooks.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { after, before, test } from "node:test";
import { auditPage, completeSetup, launchBrowser, newPage, openPage } from "./fixtures/browser.mjs";
import { startAcceptingService } from "./fixtures/mock-services.mjs";
import { startNode } from "./fixtures/node.mjs";
import { freePort } from "./fixtures/port.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { waitFor } from "./fixtures/wait.mjs";

const workflow = (ledgerUrl, deadPort) => `edition: 3
id: orders
source: { type: webhook, path: orders }
sinks:
  ledger: { type: http, url: "${ledgerUrl}" }
  legacy: { type: http, url: "http://127.0.0.1:${deadPort}/" }
`;

const received = new Set();
let node, browser, page, ledger;

before(async () => {
  ledger = await startAcceptingService((body) => received.add(JSON.parse(body).n));
  node = await startNode({ workflows: { "orders.yaml": workflow(ledger.url, await freePort()) } });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});

after(async () => {
  await browser?.close();
  await node?.stop();
  ledger?.close();
});

const button = (name, within = page) => within.getByRole("button", { name, exact: true });

test("removes a sink that is down and has a backlog, and refuses no webhook", async () => {
  await waitForStatus(page, "orders", (status) => status.sinks.length === 2);
  let sent = 0;
  let isSending = true;
  const sender = (async () => {
    while (isSending) {
      await postWebhook(node, "orders", [JSON.stringify({ n: sent })]);
      sent += 1;
      await sleep(20);
    }
  })();

  const edit = (async () => {
    await waitForStatus(page, "orders", ({ sinks }) =>
      sinks.some((sink) => sink.blocked && sink.backlog > 5),
    );
    await openPage(page, "/workflows/orders/edit?node=to-legacy");
    await page.locator("[data-id=to-legacy]").click();
    await page.keyboard.press("Delete");
    await button("Publish").click();

    const dialog = page.getByRole("dialog");
    await dialog.getByTestId("refusal").getByText("legacy").waitFor();
    assert.ok(await button("Publish", dialog).isDisabled());
    await dialog.getByLabel("Discard the backlog").check();
    await dialog.getByText(/Its backlog of \d+ messages is discarded/).waitFor();
    assert.deepEqual(await auditPage(page), []);
    await button("Publish", dialog).click();
    await dialog.waitFor({ state: "hidden" });

    await waitForStatus(page, "orders", (status) => status.version === 2 && status.state === "running");
    const sentBefore = sent;
    await waitFor("webhooks for the new version", () => sent > sentBefore + 5);
  })().finally(() => (isSending = false));

  await Promise.all([sender, edit]);
  await waitFor("every webhook to arrive", () => received.size === sent);
  await waitForStatus(page, "orders", (status) => status.sinks.length === 1 && status.buffered === 0);
});
