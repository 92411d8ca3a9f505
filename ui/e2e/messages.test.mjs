// Retained messages: searching by time and text, opening and resending.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import {
  apiRequest,
  launchBrowser,
  auditPage,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";

let node, browser, page, splitTime;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "kept",
      keep: { for: "1h" },
      nodes: [
        { id: "in", type: "source", ref_id: "hook" },
        { id: "out", type: "sink", ref_id: "lines" },
      ],
      edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
    },
    sources: [{ id: "hook", type: "webhook", config: { path: "kept" } }],
    sinks: [{ id: "lines", type: "file", config: { filename: "lines.ndjson" } }],
  });
  await apiRequest(page, "POST", "/api/workflows/kept/start");
  await waitForStatus(page, "kept", (status) => status.state === "running");
  await postWebhook(node, "kept", ['{"city":"Bonn"}', '{"city":"Oslo"}']);
  await page.waitForTimeout(20);
  splitTime = new Date().toISOString();
  await page.waitForTimeout(20);
  await postWebhook(node, "kept", ['{"city":"Lima"}']);
  await delivered(3);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const delivered = (count) => waitForStatus(page, "kept", (status) => status.sinks[0]?.delivered === count);
const button = (name) => page.getByRole("button", { name, exact: true });
const field = (name) => page.getByLabel(name, { exact: true });

/** Waits until exactly these messages are listed. */
function expectCities(...cities) {
  return page.waitForFunction((expected) => {
    const text = document.querySelector('section[aria-label="Messages"] table')?.textContent ?? "";
    return text.match(/Bonn|Oslo|Lima/g)?.join() === expected;
  }, cities.join());
}

test("filters messages by time and text, and keeps both in the URL", async () => {
  await openPage(page, "/workflows/kept?tab=messages");
  await expectCities("Lima", "Oslo", "Bonn");
  await field("From").fill("last night");
  await field("From").press("Enter");
  await page.getByText("Invalid time").waitFor();
  await field("From").fill(splitTime);
  await field("From").press("Enter");
  await expectCities("Lima");
  await button("Any time").click();
  await field("Until").fill(splitTime);
  await field("Until").blur();
  await expectCities("Oslo", "Bonn");
  await page.getByLabel("Search ID, key or payload").fill("Bonn");
  await expectCities("Bonn");
  await page.reload();
  await expectCities("Bonn");
  await page.getByRole("button", { name: /^Open / }).click();
  await page.getByTestId("panel").locator("[data-end=delivered]").waitFor();
  assert.deepEqual(await auditPage(page), []);
});

test("resends only the messages in the time range", async () => {
  await openPage(page, `/workflows/kept?tab=messages&until=${Date.parse(splitTime)}`);
  await expectCities("Oslo", "Bonn");
  await button("Resend messages").click();
  await button("Resend").click();
  await page.getByTestId("sent").getByText("2 messages queued").waitFor();
  await delivered(5);
  const lines = readFileSync(join(node.directory, "lines.ndjson"), "utf8");
  assert.deepEqual(lines.match(/Bonn|Oslo|Lima/g), ["Bonn", "Oslo", "Lima", "Bonn", "Oslo"]);
});

test("resends unlisted older messages, back to the start of the time range", async () => {
  await page.waitForTimeout(20);
  const since = Date.now();
  const many = Array.from({ length: 120 }, (_, index) => `{"number":${index}}`);
  await postWebhook(node, "kept", many);
  await delivered(125);
  await openPage(page, `/workflows/kept?tab=messages&since=${since}`);
  await button("Resend messages").click();
  await page.getByText("50 messages will be processed").waitFor();
  await page.getByText("Include older").click();
  await page.getByText("120 messages will be processed").waitFor();
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await button("Resend").click();
  await page.getByTestId("sent").getByText("120 messages queued").waitFor();
  await delivered(245);
  const lines = readFileSync(join(node.directory, "lines.ndjson"), "utf8").trim().split("\n");
  assert.deepEqual(lines.slice(125), many);
});

test("resends only the messages that match the text, and only once after a lost response", async () => {
  await openPage(page, "/workflows/kept?tab=messages&contains=Lima");
  await expectCities("Lima");
  await page.route("**/resend-job", async (route) => {
    if (route.request().method() !== "POST") return route.fallback();
    await route.fetch();
    await route.abort();
  });
  await button("Resend messages").click();
  await button("Resend").click();
  await page.getByText("It is safe to try again").waitFor();
  await page.unroute("**/resend-job");
  assert.doesNotMatch(await page.getByRole("dialog").textContent(), /retries automatically/);
  await button("Resend").click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.getByTestId("sent").getByText("1 message queued").waitFor();
  await delivered(246);
  assert.match(readFileSync(join(node.directory, "lines.ndjson"), "utf8"), /"Lima"}\n$/);
});

test("a resend continues without its page, and can be canceled", LONG, async () => {
  // The job queues a few megabytes at a time, and then waits for the paused sink.
  await postWebhook(node, "kept", Array(24).fill(JSON.stringify({ large: "x".repeat(1_000_000) })));
  await delivered(270);
  const control = (action) => apiRequest(page, "POST", `/api/workflows/kept/sinks/lines/${action}`);
  const startWhilePaused = async () => {
    await control("pause");
    await waitForStatus(page, "kept", (status) => status.sinks[0].paused);
    await openPage(page, "/workflows/kept?tab=messages");
    await button("Resend messages").click();
    await button("Resend").click();
    await button("Cancel resend").waitFor();
  };

  await startWhilePaused();
  assert.deepEqual(await auditPage(page), []);
  await openPage(page, "/profile");
  await control("resume");
  await delivered(320);

  await startWhilePaused();
  await button("Cancel resend").click();
  await page.getByText("Resend canceled").waitFor();
});

test("does not resend sequence numbers of another buffer", async () => {
  const job = { id: "stale", epoch: 0, from: 0, until: 1 };
  await assert.rejects(apiRequest(page, "POST", "/api/workflows/kept/resend-job", job), /List them again/);
});
