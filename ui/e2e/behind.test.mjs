// A workflow that is behind stands out, names its slow step, and recovers once a fix reaches its backlog.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  apiRequest,
  auditPage,
  completeSetup,
  launchBrowser,
  newPage,
  openPage,
} from "./fixtures/browser.mjs";
import { saveManualImage } from "./fixtures/manual-image.mjs";
import { listen, startAcceptingService } from "./fixtures/mock-services.mjs";
import { startNode } from "./fixtures/node.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";

const MESSAGES = 300;

/** At this pace the backlog outlasts the loading of a page, even on a busy machine. */
const CATCH_UP_DELAY_MS = 400;

const healthy = (id) =>
  `edition: 2\nid: ${id}\nsource: { type: webhook, path: ${id} }\nsink: { type: file, filename: ${id}.ndjson }\n`;

const slow = (serviceUrl, targetUrl) => `edition: 2
id: scores
sources:
  events: { type: webhook, path: scores }
  service: { type: http, url: "${serviceUrl}" }
steps:
  - lookup: { source: service, body: { n: "{payload.n}" }, to: old, rate_limit: 1 }
sink: { type: http, url: "${targetUrl}" }
`;

let node, browser, page;

before(async () => {
  const ids = Array.from({ length: 29 }, (_, index) => `healthy-${index}`);
  node = await startNode({ workflows: Object.fromEntries(ids.map((id) => [`${id}.yaml`, healthy(id)])) });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

const button = (name, within = page) => within.getByRole("button", { name, exact: true });

test("finds the slow step among 30 workflows, and applies its fix to the backlog", async (t) => {
  const received = [];
  const service = await listen(createServer((request, response) => request.pipe(response)));
  let targetDelayMs = 0;
  const target = await startAcceptingService(async (body) => {
    received.push(JSON.parse(body));
    await sleep(targetDelayMs);
  });
  t.after(() => [service, target].forEach(({ close }) => close()));
  await apiRequest(page, "PUT", "/api/settings/alert_rules", { value: { lag: { limit: 2 } } });

  await openPage(page, "/workflows/import");
  await page.getByLabel("Choose file").setInputFiles({
    name: "scores.yaml",
    mimeType: "application/yaml",
    buffer: Buffer.from(slow(service.url, target.url)),
  });
  await page.getByText("rate_limit").waitFor();
  await button("Import").click();
  await page.getByRole("heading", { name: "scores", level: 1 }).waitFor();
  await apiRequest(page, "POST", "/api/workflows/scores/start");
  await waitForStatus(page, "scores", (status) => status.state === "running");
  const numbers = Array.from({ length: MESSAGES }, (_, n) => n);
  await postWebhook(
    node,
    "scores",
    numbers.map((n) => JSON.stringify({ n })),
  );

  await openPage(page, "/");
  const attention = page.getByRole("region", { name: "Needs attention" });
  await attention.getByText("Behind", { exact: true }).waitFor();
  await attention.getByText("step “lookup” is the bottleneck").waitFor();
  assert.deepEqual(await attention.getByRole("link").allInnerTexts(), ["scores"]);

  await attention.getByRole("link", { name: "scores" }).click();
  await page.locator("[data-id=lookup]").getByText("Bottleneck").waitFor();
  await saveManualImage(page, "behind");
  assert.deepEqual(await auditPage(page), []);

  await openPage(page, "/workflows/scores/edit?node=lookup");
  await page.locator("input[id$='/config/to']").fill("fixed");
  await page.locator("input[id$='/config/rate_limit']").fill("25");
  await button("Publish").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText(/The backlog of \d+ messages keeps the old steps/).waitFor();
  await dialog.getByLabel("Apply the new steps to the backlog").check();
  assert.deepEqual(await auditPage(page), []);
  targetDelayMs = CATCH_UP_DELAY_MS;
  await button("Publish", dialog).click();
  await dialog.waitFor({ state: "hidden" });
  await waitForStatus(page, "scores", (status) => status.version === 2);
  const deliveredBefore = received.length;

  await openPage(page, "/workflows/scores");
  const headline = page.getByTestId("headline");
  await headline.getByText(/catching up, about/).waitFor();
  targetDelayMs = 0;
  await headline.getByText("no backlog").waitFor();
  await headline.getByText("Running", { exact: true }).waitFor();
  assert.deepEqual(
    received.map(({ n }) => n),
    numbers,
  );
  assert.ok(deliveredBefore < MESSAGES);
  assert.deepEqual(
    received.slice(deliveredBefore),
    numbers.slice(deliveredBefore).map((n) => ({ n, fixed: { n } })),
  );
});
