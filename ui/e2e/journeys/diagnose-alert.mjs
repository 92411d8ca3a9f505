// An on-call engineer's path from an alert's link to the sink, duration, cause and backlog.
import { createServer } from "node:http";
import { apiRequest, waitForIdle } from "../fixtures/browser.mjs";
import { listen, startAcceptingService } from "../fixtures/mock-services.mjs";
import { postWebhook, waitForStatus } from "../fixtures/seed-data.mjs";
import { countingUser } from "./counting-user.mjs";
import { waitFor } from "../fixtures/wait.mjs";

/** Messages sent to each workflow. */
const SENT = 7;

/** A workflow from a webhook to an HTTP sink. */
const bundle = (id, name, url) => ({
  workflow: {
    id,
    nodes: [
      { id: "in", type: "source", ref_id: `${id}-in` },
      { id: "out", type: "sink", ref_id: `${id}-out` },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
    acknowledge: "durable",
  },
  sources: [{ id: `${id}-in`, type: "webhook", config: { path: id } }],
  sinks: [
    { id: `${id}-out`, name, type: "http", config: { url }, retry: { max_retries: 1, interval: "10ms" } },
  ],
});

/**
 * Triggers alerts for one unreachable and one rejecting sink, sent to a local webhook. Returns their links by
 * rule name once both arrive.
 */
export async function triggerAlerts(page, node) {
  const links = {};
  const channel = await startAcceptingService((body) => {
    for (const { alert, url } of JSON.parse(body).alerts) links[alert.split(".")[0]] = url;
  });
  const unreachable = await startAcceptingService();
  const rejecting = await listen(createServer((_, response) => response.writeHead(422).end()));
  const set = (name, value) => apiRequest(page, "PUT", `/api/settings/${name}`, { value });
  await set("notification_settings", { webhook_url: channel.url, base_url: node.url });
  await set("alert_rules", { workflow_stalled: { after: "1s" }, dead_letters: { limit: SENT - 1 } });
  try {
    for (const item of [
      bundle("invoices", "Accounting", unreachable.url),
      bundle("orders", "Shop", rejecting.url),
    ]) {
      await apiRequest(page, "POST", "/api/workflows/import", item);
      await apiRequest(page, "POST", `/api/workflows/${item.workflow.id}/start`);
      await waitForStatus(page, item.workflow.id, (status) => status.state === "running");
    }
    unreachable.close();
    const messages = Array.from({ length: SENT }, (_, number) => JSON.stringify({ number }));
    for (const path of ["invoices", "orders"]) await postWebhook(node, path, messages);
    await waitFor(
      () => `alerts; received only: ${JSON.stringify(links)}`,
      () => links.workflow_stalled && links.dead_letters,
    );
    return links;
  } finally {
    for (const service of [channel, unreachable, rejecting]) service.close();
  }
}

/** Opens the link and finds the given facts. Returns the interaction count after opening it. */
async function readFacts(page, link, facts) {
  await page.goto(link);
  await waitForIdle(page);
  const user = countingUser(page);
  for (const fact of facts) await user.see(page.getByTestId("headline").getByText(fact).first());
  return user.count();
}

/** For an unreachable sink. */
export const diagnoseUnreachableSink = (page, { workflow_stalled: link }) =>
  readFacts(page, link, [
    /sink “Accounting” failing for \d+/,
    /Connection refused/,
    `${SENT} messages pending`,
  ]);

/** For a sink that rejects messages. */
export const diagnoseRejectingSink = (page, { dead_letters: link }) =>
  readFacts(page, link, [
    `${SENT} at sink “Shop”`,
    /first seen (now|.+ ago)/,
    /422/,
    `${SENT} open dead letters`,
  ]);
