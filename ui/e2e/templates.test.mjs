// The gallery: each template asks for what its ends need, and those that are tried with real servers carry messages.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ask, launch, open, setUp, visitor } from "./browser.mjs";
import { until } from "./furnish.mjs";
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
  await button("New workflow").click();
  await page.getByRole("menuitem", { name: title, exact: true }).click();
}

async function toDatabase() {
  await field("sinks", "host").fill(server.url());
  await field("sinks", "host").blur();
}

async function inRedis(side) {
  await end(side).getByLabel("Kind").selectOption("redis");
  await field(side, "addr").fill(redis.address);
  await field(side, "stream").fill("posted");
}

/** Starts it, whether or not there is something to know before. */
async function start(id) {
  await button("Check and start").click();
  const heading = page.getByRole("heading", { name: id, level: 1 });
  await heading.or(page.getByTestId("needed")).waitFor();
  if (!(await heading.isVisible())) await button("Start as it is").click();
  await heading.waitFor();
}

/** Waits until a workflow has delivered so many, and returns a field of the rows of its table. */
async function arrived(id, count, name) {
  await until(page, id, (status) => status.sinks[0]?.delivered === count);
  return server.sql(`SELECT data->>'${name}' FROM ${id.replaceAll("-", "_")} ORDER BY 1`).trim();
}

test("whatever a kind cannot do without is asked for, in each template", async () => {
  const { data: connectors } = await ask(page, "GET", "/api/connectors");
  for (const title of ["Broker → database", "Webhook → broker", "Webhook → bucket", "Database → broker"]) {
    await choose(title);
    for (const side of ["sources", "sinks"]) {
      await end(side).waitFor();
      const select = end(side).getByLabel("Kind");
      for (const kind of await select.locator("option").evaluateAll((all) => all.map(({ value }) => value))) {
        await select.selectOption(kind);
        const { schema } = connectors.find((each) => `${each.direction}s` === side && each.type === kind);
        for (const name of schema.required ?? []) await field(side, name).waitFor();
      }
    }
  }
});

test("what is posted comes through a stream of Redis into a table", async () => {
  await choose("Webhook → broker");
  await inRedis("sinks");
  await start("webhook-to-broker");
  await button("Send a test message").click();
  await page.getByTestId("accepted").getByText("Delivered").first().waitFor();
  await choose("Broker → database");
  await inRedis("sources");
  await toDatabase();
  await start("broker-to-database");
  assert.equal(await arrived("broker-to-database", 1, "note"), "hello");
});

test("a CSV file comes into a table, with a setting that few need", async () => {
  writeFileSync(join(node.directory, "cities.csv"), "id|city\n1|Bonn\n2|Köln\n");
  await choose("CSV file → database");
  await field("sources", "local_path").fill("cities.csv");
  await end("sources").getByRole("button", { name: "Other settings" }).click();
  await field("sources", "delimiter").fill("|");
  await toDatabase();
  await start("csv-to-database");
  assert.equal(await arrived("csv-to-database", 2, "city"), "Bonn\nKöln");
});

test("the records of a web service come into a table", async (t) => {
  const service = createServer((_, answer) => {
    answer.writeHead(200, { "Content-Type": "application/json" });
    answer.end('{"orders": [{"number": 7, "item": "book"}]}');
  });
  await new Promise((resolve) => service.listen(0, "127.0.0.1", resolve));
  t.after(() => service.close().closeAllConnections());
  await choose("Web service → database");
  await field("sources", "url").fill(`http://127.0.0.1:${service.address().port}/`);
  await field("sources", "data_path").fill("orders");
  await field("sources", "id").fill("number");
  await toDatabase();
  await start("service-to-database");
  assert.equal(await arrived("service-to-database", 1, "item"), "book");
});
