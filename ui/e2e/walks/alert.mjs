// The way of somebody on call from the link in an alert to what is the matter: which sink, since when, why, how much waits.
import { createServer } from "node:http";
import { ask, settled } from "../browser.mjs";
import { listening, takingService } from "../fleet.mjs";
import { post, until } from "../furnish.mjs";
import { person } from "../person.mjs";

/** So many messages each workflow is sent. */
const SENT = 7;

/** A node that is told to stop does not wait long for the sink that is away. */
export const FLAGS = ["--drain-timeout=1s"];

/** A webhook that leads to a service. */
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
 * Has the node send its alerts to a service of the test's own, with one sink that is away and one that refuses. Returns the links
 * by the names of the rules, once both were told.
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

/** Opens the link and reads there what is the matter. Returns the interactions behind the link. */
async function cause(page, link, facts) {
  await page.goto(link);
  await settled(page);
  const by = person(page);
  for (const fact of facts) await by.read(page.getByTestId("headline").getByText(fact).first());
  return by.count();
}

/** Of a sink that is away. */
export const causeOfStall = (page, { workflow_stalled: link }) =>
  cause(page, link, [/sink “Accounting” failing for \d+/, /Connection refused/, `${SENT} messages waiting`]);

/** Of a sink that refuses what it is given. */
export const causeOfLetters = (page, { dead_letters: link }) =>
  cause(page, link, [
    `${SENT} at sink “Shop”`,
    /first seen (now|.+ ago)/,
    /422/,
    `${SENT} open dead letters`,
  ]);
