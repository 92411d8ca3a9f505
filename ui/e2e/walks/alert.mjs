// An on-call engineer's path from an alert's link to the sink, duration, cause and backlog.
import { createServer } from "node:http";
import { ask, settled } from "../browser.mjs";
import { listening, takingService } from "../fleet.mjs";
import { post, until } from "../furnish.mjs";
import { person } from "../person.mjs";

/** Messages sent to each workflow. */
const SENT = 7;

/** Keeps shutdown from waiting long for the unreachable sink. */
export const FLAGS = ["--drain-timeout=1s"];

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
export async function alerted(page, node) {
  const links = {};
  const channel = await takingService((body) => {
    for (const { alert, url } of JSON.parse(body).alerts) links[alert.split(".")[0]] = url;
  });
  const away = await takingService();
  const refusing = await listening(createServer((_, answer) => answer.writeHead(422).end()));
  const set = (name, value) => ask(page, "PUT", `/api/settings/${name}`, { value });
  await set("notification_settings", { webhook_url: channel.url, base_url: node.url });
  await set("alert_rules", { workflow_stalled: { after: "1s" }, dead_letters: { limit: SENT - 1 } });
  try {
    for (const each of [bundle("invoices", "Accounting", away.url), bundle("orders", "Shop", refusing.url)]) {
      await ask(page, "POST", "/api/workflows/import", each);
      await ask(page, "POST", `/api/workflows/${each.workflow.id}/start`);
      await until(page, each.workflow.id, (status) => status.state === "running");
    }
    away.close();
    const messages = Array.from({ length: SENT }, (_, number) => JSON.stringify({ number }));
    for (const path of ["invoices", "orders"]) await post(node, path, messages);
    const end = Date.now() + 120_000;
    while (!links.workflow_stalled || !links.dead_letters) {
      if (Date.now() > end) throw new Error(`only these were told: ${JSON.stringify(links)}`);
      await page.waitForTimeout(100);
    }
    return links;
  } finally {
    for (const service of [channel, away, refusing]) service.close();
  }
}

/** Opens the link and finds the given facts. Returns the interaction count after opening it. */
async function cause(page, link, facts) {
  await page.goto(link);
  await settled(page);
  const by = person(page);
  for (const fact of facts) await by.read(page.getByTestId("headline").getByText(fact).first());
  return by.count();
}

/** For an unreachable sink. */
export const causeOfStall = (page, { workflow_stalled: link }) =>
  cause(page, link, [/sink “Accounting” failing for \d+/, /Connection refused/, `${SENT} messages pending`]);

/** For a sink that rejects messages. */
export const causeOfLetters = (page, { dead_letters: link }) =>
  cause(page, link, [
    `${SENT} at sink “Shop”`,
    /first seen (now|.+ ago)/,
    /422/,
    `${SENT} open dead letters`,
  ]);
