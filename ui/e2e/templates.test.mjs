// Templates ask for all required settings, and deliver messages against real servers.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { apiRequest, launchBrowser, openPage, completeSetup, newPage } from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { listen, startRejectingService, startAcceptingService } from "./fixtures/mock-services.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { startRedis } from "./fixtures/redis.mjs";
import { waitFor } from "./fixtures/wait.mjs";

let node, browser, page, server, redis;
before(async () => {
  server = await startPostgres();
  redis = await startRedis();
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await redis?.stop();
  await server?.stop();
});

const button = (name) => page.getByRole("button", { name, exact: true });
const connectorGroup = (side) =>
  page.getByRole("group", { name: side === "sources" ? "Read from" : "Write to" });
const field = (side, name) => page.locator(`[id="/${side}/config/${name}"]`);

async function openTemplate(title) {
  await openPage(page, "/workflows");
  await button("Create workflow").click();
  await page.getByRole("menuitem", { name: title, exact: true }).click();
}

async function fillPostgresSink() {
  await field("sinks", "host").fill(server.url());
  await field("sinks", "host").blur();
}

async function fillRedis(side) {
  await connectorGroup(side).getByLabel("Connector").selectOption("redis");
  await field(side, "addr").fill(redis.address);
  await field(side, "stream").fill("posted");
}

/** Starts the workflow, dismissing any warnings. */
async function start(id) {
  await button("Validate and start").click();
  const heading = page.getByRole("heading", { name: id, level: 1 });
  await heading.or(page.getByTestId("needed")).waitFor();
  if (!(await heading.isVisible())) await button("Start anyway").click();
  await heading.waitFor();
}

/** Waits until a workflow has delivered `count` messages, and returns one field of its table's rows. */
async function deliveredRows(id, count, name) {
  await waitForStatus(page, id, (status) => status.sinks[0]?.delivered === count);
  return server.sql(`SELECT data->>'${name}' FROM ${id.replaceAll("-", "_")} ORDER BY 1`).trim();
}

/** Waits until a template's output file has a line, and returns its content. */
async function readWhenWritten(name) {
  const path = join(node.directory, "data", `${name}.ndjson`);
  return waitFor(`a line in ${path}`, () => {
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    return text.endsWith("\n") && text.trim();
  });
}

/** Creates a workflow from a gallery template that takes a service URL, and posts to it. */
async function postMessages(title, id, url, bodies) {
  await openTemplate("Browse all templates");
  await page.getByRole("dialog").getByRole("button", { name: title }).click();
  await page.getByLabel("Service URL").fill(url);
  await button("Create and start").click();
  await page.getByRole("heading", { name: id, level: 1 }).waitFor();
  await waitForStatus(page, id, (status) => status.state === "running");
  await postWebhook(node, id, bodies);
}

test("every template asks for all required connector settings", LONG, async () => {
  const { data: connectors } = await apiRequest(page, "GET", "/api/connectors");
  for (const title of [
    "Kafka or another broker → SQL database",
    "Webhook → Kafka or another broker",
    "Webhook → S3, GCS or Azure",
    "PostgreSQL or MySQL → Kafka or another broker",
  ]) {
    await openTemplate(title);
    for (const side of ["sources", "sinks"]) {
      await connectorGroup(side).waitFor();
      const select = connectorGroup(side).getByLabel("Connector");
      for (const kind of await select.locator("option").evaluateAll((all) => all.map(({ value }) => value))) {
        await select.selectOption(kind);
        const { schema } = connectors.find((item) => `${item.direction}s` === side && item.type === kind);
        for (const name of schema.required ?? []) await field(side, name).waitFor();
      }
    }
  }
});

test("delivers webhook messages through a Redis stream into a table", LONG, async () => {
  await openTemplate("Webhook → Kafka or another broker");
  await fillRedis("sinks");
  await start("webhook-to-broker");
  await button("Send test message").click();
  await page.getByTestId("accepted").locator("[data-end=delivered]").waitFor();
  await openTemplate("Kafka or another broker → SQL database");
  await fillRedis("sources");
  await fillPostgresSink();
  await start("broker-to-database");
  assert.equal(await deliveredRows("broker-to-database", 1, "note"), "hello");
  await openTemplate("Kafka or another broker → file");
  await fillRedis("sources");
  await start("broker-to-file");
  assert.match(await readWhenWritten("broker-to-file"), /hello/);
});

test("loads records from an HTTP API into a table", LONG, async (t) => {
  const service = createServer((_, response) => {
    response.writeHead(200, { "Content-Type": "application/json" });
    response.end('{"orders": [{"number": 7, "item": "book"}]}');
  });
  await new Promise((resolve) => service.listen(0, "127.0.0.1", resolve));
  t.after(() => service.close().closeAllConnections());
  await openTemplate("HTTP API → PostgreSQL, MySQL or SQLite");
  await field("sources", "url").fill(`http://127.0.0.1:${service.address().port}/`);
  await field("sources", "data_path").fill("orders");
  await field("sources", "id").fill("number");
  await fillPostgresSink();
  await start("service-to-database");
  assert.equal(await deliveredRows("service-to-database", 1, "item"), "book");
});

test("loads webhook messages into a table, under the key that was asked for", async () => {
  await openTemplate("Browse all templates");
  await page.getByLabel("Search templates").last().fill("webhook sqlite");
  const found = page.getByRole("dialog").getByRole("group").getByRole("button");
  assert.equal(await found.count(), 1);
  await found.click();
  await page.getByText("Key fields").first().waitFor();
  await fillPostgresSink();
  await start("webhook-to-database");

  await button("Send test message").click();
  await waitForStatus(page, "webhook-to-database", (status) => status.sinks[0]?.delivered === 1);
  await postWebhook(node, "webhook-to-database", ['{"id":1,"note":"new"}', '{"id":1,"note":"paid"}']);
  await waitForStatus(page, "webhook-to-database", (status) => status.sinks[0].delivered === 3);
  assert.equal(
    server.sql("SELECT string_agg(note, ' ' ORDER BY id) FROM webhook_to_database").trim(),
    "hello paid",
  );
});

test("routes large orders to an HTTP API and small ones to a file", LONG, async (t) => {
  const received = [];
  const service = await startAcceptingService((body) => received.push(body));
  t.after(() => service.close());
  await postMessages("Route by field", "routing", service.url, ['{"total":5000}', '{"total":5}']);
  await waitForStatus(page, "routing", ({ sinks }) => sinks.every((sink) => sink.delivered === 1));
  assert.deepEqual([received, await readWhenWritten("routing-rest")], [['{"total":5000}'], '{"total":5}']);
});

test("falls back to a file while the HTTP API is unreachable", LONG, async () => {
  const service = await startAcceptingService();
  service.close();
  await postMessages("Fallback sink", "with-fallback", service.url, ['{"total":5}']);
  assert.equal(await readWhenWritten("with-fallback-aside"), '{"total":5}');
});

test("copies rejected messages to a file, with the reason", LONG, async (t) => {
  const service = await startRejectingService();
  t.after(() => service.close());
  await postMessages("Dead-letter sink", "with-dead-letters", service.url, ['{"total":-5}']);
  assert.match(await readWhenWritten("with-dead-letters-letters"), /400 Bad Request/);
});

test("signs webhooks for two tenants", LONG, async (t) => {
  const received = [[], []];
  await openTemplate("Signed webhooks to tenants");
  for (const [index, slot] of ["sinks", "third"].entries()) {
    const service = await startAcceptingService((body) => received[index].push(body));
    t.after(() => service.close());
    await field(slot, "url").fill(service.url);
    await field(slot, "signing_secret").fill("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw");
  }
  await start("signed-webhooks");
  await waitForStatus(page, "signed-webhooks", (status) => status.state === "running");
  await postWebhook(node, "signed-webhooks", ['{"tenant":"second"}', '{"tenant":"first"}']);
  await waitForStatus(page, "signed-webhooks", ({ sinks }) => sinks.every((sink) => sink.delivered === 1));
  assert.deepEqual(received, [['{"tenant":"first"}'], ['{"tenant":"second"}']]);
});

test("enriches messages through a POST request", LONG, async (t) => {
  const service = await listen(createServer((request, response) => request.pipe(response)));
  t.after(() => service.close());
  await openTemplate("Enrich through a POST request");
  await field("third", "url").fill(service.url);
  await start("enrich-with-post");
  await waitForStatus(page, "enrich-with-post", (status) => status.state === "running");
  await postWebhook(node, "enrich-with-post", ['{"email":"a@example.com","total":5}']);
  const { risk } = JSON.parse(await readWhenWritten("enrich-with-post"));
  assert.deepEqual(risk, { email: "a@example.com", amount: 5 });
});
