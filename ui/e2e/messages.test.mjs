// Retained messages: searching by time and text, opening and resending.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ask, launch, looks, open, setUp, visitor } from "./browser.mjs";
import { post, until } from "./furnish.mjs";
import { startNode } from "./node.mjs";

let node, browser, page, middle;
before(async () => {
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
  await ask(page, "POST", "/api/workflows/import", {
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
  await ask(page, "POST", "/api/workflows/kept/start");
  await until(page, "kept", (status) => status.state === "running");
  await post(node, "kept", ['{"city":"Bonn"}', '{"city":"Oslo"}']);
  await page.waitForTimeout(20);
  middle = new Date().toISOString();
  await page.waitForTimeout(20);
  await post(node, "kept", ['{"city":"Lima"}']);
  await delivered(3);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const delivered = (count) => until(page, "kept", (status) => status.sinks[0]?.delivered === count);
const button = (name) => page.getByRole("button", { name, exact: true });
const field = (name) => page.getByLabel(name, { exact: true });

/** Waits until exactly these messages are listed. */
function listed(...cities) {
  return page.waitForFunction((wanted) => {
    const said = document.querySelector('section[aria-label="Messages"] table')?.textContent ?? "";
    return said.match(/Bonn|Oslo|Lima/g)?.join() === wanted;
  }, cities.join());
}

test("filters messages by time and text, and keeps both in the URL", async () => {
  await open(page, "/workflows/kept?tab=messages");
  await listed("Lima", "Oslo", "Bonn");
  await field("From").fill("last night");
  await field("From").press("Enter");
  await page.getByText("Invalid time").waitFor();
  await field("From").fill(middle);
  await field("From").press("Enter");
  await listed("Lima");
  await button("Any time").click();
  await field("Until").fill(middle);
  await field("Until").blur();
  await listed("Oslo", "Bonn");
  await page.getByLabel("Search ID, key or payload").fill("Bonn");
  await listed("Bonn");
  await page.reload();
  await listed("Bonn");
  await page.getByRole("button", { name: /^Open / }).click();
  await page.getByTestId("panel").locator("[data-end=delivered]").waitFor();
  assert.deepEqual(await looks(page), []);
});

test("resends only the messages in the time range", async () => {
  await open(page, `/workflows/kept?tab=messages&until=${Date.parse(middle)}`);
  await listed("Oslo", "Bonn");
  await button("Resend messages").click();
  await button("Resend").click();
  await page.getByTestId("sent").getByText("2 messages resent").waitFor();
  await delivered(5);
  const lines = readFileSync(join(node.directory, "lines.ndjson"), "utf8");
  assert.deepEqual(lines.match(/Bonn|Oslo|Lima/g), ["Bonn", "Oslo", "Lima", "Bonn", "Oslo"]);
});

test("resends unlisted older messages, back to the start of the time range", async () => {
  await page.waitForTimeout(20);
  const since = Date.now();
  const many = Array.from({ length: 120 }, (_, at) => `{"number":${at}}`);
  await post(node, "kept", many);
  await delivered(125);
  await open(page, `/workflows/kept?tab=messages&since=${since}`);
  await button("Resend messages").click();
  await page.getByText("50 messages will be processed").waitFor();
  await page.getByText("Include older").click();
  await page.getByText("120 messages will be processed").waitFor();
  assert.deepEqual(await looks(page, "[role=dialog]"), []);
  await button("Resend").click();
  await page.getByTestId("sent").getByText("120 messages resent").waitFor();
  await delivered(245);
  const lines = readFileSync(join(node.directory, "lines.ndjson"), "utf8").trim().split("\n");
  assert.deepEqual(lines.slice(125), many);
});

test("resends only the messages that match the text, even after a failed request", async () => {
  await open(page, "/workflows/kept?tab=messages&contains=Lima");
  await listed("Lima");
  await page.route("**/send-again", (route) => route.abort(), { times: 1 });
  await button("Resend messages").click();
  await button("Resend").click();
  await page.getByTestId("sent").getByText("may or may not have been sent").waitFor();
  assert.doesNotMatch(await page.getByRole("dialog").textContent(), /retries automatically/);
  await button("Resend remaining").click();
  await page.getByTestId("sent").getByText("1 message resent").waitFor();
  await delivered(246);
  assert.match(readFileSync(join(node.directory, "lines.ndjson"), "utf8"), /"Lima"}\n$/);
});

test("does not resend after the workflow moves to another node", async () => {
  const status = await ask(page, "GET", "/api/workflows/kept/status");
  const streams = [];
  await page.route("**/api/events?*", (route) => void streams.push(route));
  await open(page, "/workflows/kept?tab=messages");
  await button("Resend messages").click();
  await button("Resend").waitFor();
  const body = `event: status\ndata: ${JSON.stringify([{ ...status, node: "another" }])}\n\n`;
  await streams.at(-1).fulfill({ contentType: "text/event-stream", body });
  await page.getByText("The workflow has moved to another node").waitFor();
  assert.equal(await button("Resend").count(), 0);
});
