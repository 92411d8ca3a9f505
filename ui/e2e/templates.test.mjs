// Templates ask for all required settings, and deliver messages against real servers.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ask, launch, open, setUp, visitor } from "./browser.mjs";
import { refusingService, takingService } from "./fleet.mjs";
import { post, until } from "./furnish.mjs";
import { startNode } from "./node.mjs";
import { startPostgres } from "./postgres.mjs";
import { startRedis } from "./redis.mjs";

let node, browser, page, server, redis;
before(async () => {
  server = await startPostgres();
  redis = await startRedis();
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await redis?.stop();
  await server?.stop();
});

const button = (name) => page.getByRole("button", { name, exact: true });
const end = (side) => page.getByRole("group", { name: side === "sources" ? "Read from" : "Write to" });
const field = (side, name) => page.locator(`[id="/${side}/config/${name}"]`);

async function choose(title) {
  await open(page, "/workflows");
  await button("Create workflow").click();
  await page.getByRole("menuitem", { name: title, exact: true }).click();
}

async function toDatabase() {
  await field("sinks", "host").fill(server.url());
  await field("sinks", "host").blur();
}

async function inRedis(side) {
  await end(side).getByLabel("Connector").selectOption("redis");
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
async function arrived(id, count, name) {
  await until(page, id, (status) => status.sinks[0]?.delivered === count);
  return server.sql(`SELECT data->>'${name}' FROM ${id.replaceAll("-", "_")} ORDER BY 1`).trim();
}

/** Waits until a template's output file has a line, and returns its content. */
async function written(name) {
  const path = join(node.directory, "data", `${name}.ndjson`);
  for (let looks = 0; looks < 100; looks += 1) {
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    if (text.endsWith("\n")) return text.trim();
    await page.waitForTimeout(200);
  }
  throw new Error(`nothing comes to ${path}`);
}

/** Creates a workflow from a gallery template that takes a service URL, and posts to it. */
async function posted(title, id, url, bodies) {
  await choose("Browse all templates");
  await page.getByRole("dialog").getByRole("button", { name: title }).click();
  await page.getByLabel("Service URL").fill(url);
  await button("Create and start").click();
  await page.getByRole("heading", { name: id, level: 1 }).waitFor();
  await until(page, id, (status) => status.state === "running");
  await post(node, id, bodies);
}

test("every template asks for all required connector settings", async () => {
  const { data: connectors } = await ask(page, "GET", "/api/connectors");
  for (const title of ["Broker → database", "Webhook → broker", "Webhook → bucket", "Database → broker"]) {
    await choose(title);
    for (const side of ["sources", "sinks"]) {
      await end(side).waitFor();
      const select = end(side).getByLabel("Connector");
      for (const kind of await select.locator("option").evaluateAll((all) => all.map(({ value }) => value))) {
        await select.selectOption(kind);
        const { schema } = connectors.find((each) => `${each.direction}s` === side && each.type === kind);
        for (const name of schema.required ?? []) await field(side, name).waitFor();
      }
    }
  }
});

test("delivers webhook messages through a Redis stream into a table", async () => {
  await choose("Webhook → broker");
  await inRedis("sinks");
  await start("webhook-to-broker");
  await button("Send test message").click();
  await page.getByTestId("accepted").locator("[data-end=delivered]").waitFor();
  await choose("Broker → database");
  await inRedis("sources");
  await toDatabase();
  await start("broker-to-database");
  assert.equal(await arrived("broker-to-database", 1, "note"), "hello");
  await choose("Broker → file");
  await inRedis("sources");
  await start("broker-to-file");
  assert.match(await written("broker-to-file"), /hello/);
});

test("loads a CSV file into a table, using an advanced setting", async () => {
  writeFileSync(join(node.directory, "cities.csv"), "id|city\n1|Bonn\n2|Köln\n");
  await choose("CSV file → database");
  await field("sources", "local_path").fill("cities.csv");
  await end("sources").getByRole("button", { name: "Other settings" }).click();
  await field("sources", "delimiter").fill("|");
  await toDatabase();
  await start("csv-to-database");
  assert.equal(await arrived("csv-to-database", 2, "city"), "Bonn\nKöln");
});

test("loads records from an HTTP API into a table", async (t) => {
  const service = createServer((_, answer) => {
    answer.writeHead(200, { "Content-Type": "application/json" });
    answer.end('{"orders": [{"number": 7, "item": "book"}]}');
  });
  await new Promise((resolve) => service.listen(0, "127.0.0.1", resolve));
  t.after(() => service.close().closeAllConnections());
  await choose("HTTP API → database");
  await field("sources", "url").fill(`http://127.0.0.1:${service.address().port}/`);
  await field("sources", "data_path").fill("orders");
  await field("sources", "id").fill("number");
  await toDatabase();
  await start("service-to-database");
  assert.equal(await arrived("service-to-database", 1, "item"), "book");
});

test("loads webhook messages into a table", async () => {
  await choose("Webhook → database");
  await toDatabase();
  await start("webhook-to-database");
  await button("Send test message").click();
  assert.equal(await arrived("webhook-to-database", 1, "note"), "hello");
});

test("routes large orders to an HTTP API and small ones to a file", async (t) => {
  const taken = [];
  const service = await takingService((body) => taken.push(body));
  t.after(() => service.close());
  await posted("Route by field", "routing", service.url, ['{"total":5000}', '{"total":5}']);
  await until(page, "routing", ({ sinks }) => sinks.every((sink) => sink.delivered === 1));
  assert.deepEqual([taken, await written("routing-rest")], [['{"total":5000}'], '{"total":5}']);
});

test("falls back to a file while the HTTP API is unreachable", async () => {
  const service = await takingService();
  service.close();
  await posted("Fallback sink", "with-fallback", service.url, ['{"total":5}']);
  assert.equal(await written("with-fallback-aside"), '{"total":5}');
});

test("copies rejected messages to a file, with the reason", async (t) => {
  const service = await refusingService();
  t.after(() => service.close());
  await posted("Dead-letter sink", "with-dead-letters", service.url, ['{"total":-5}']);
  assert.match(await written("with-dead-letters-letters"), /400 Bad Request/);
});
