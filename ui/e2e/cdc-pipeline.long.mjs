// A CDC workflow with validation, mapping, lookup, join and aggregation, built in the editor and run while
// its node is killed repeatedly.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  launchBrowser,
  auditPage,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { expectEventually, messages } from "./journeys/first-message.mjs";

const SHOP = `
  CREATE TABLE customers (id bigint PRIMARY KEY, country text);
  INSERT INTO customers VALUES (1, 'se'), (2, 'de');
  CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, total numeric(12,2), at timestamptz);
  CREATE TABLE payments (id bigint PRIMARY KEY, "order" bigint, paid numeric(12,2), at timestamptz);`;

let node, browser, page, server;
before(async () => {
  server = await startPostgres();
  server.sql("CREATE DATABASE shop");
  server.sql(SHOP, "shop");
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await server?.stop();
});

const panel = () => page.locator("aside").last();
const button = (name) => page.getByRole("button", { name, exact: true });
const box = (id) => page.locator(`.react-flow__node[data-id="${id}"]`);

/** Fills the selected step's settings by name. */
async function fill(values) {
  for (const [name, value] of Object.entries(values)) {
    await panel().locator(`[id$="/config/${name}"]`).fill(value);
  }
}

/** Adds a step after another one and fills its settings. */
async function addStep(previous, kind, values = {}) {
  await button(`Add after ${previous}`).click();
  await page.getByRole("option", { name: kind }).first().click();
  await fill(values);
}

/** Adds the first item to a list setting. */
async function addListItem(name, value) {
  await panel().locator(`[id$="/config/${name}"]`).getByRole("button", { name: "Add" }).click();
  await fill({ [`${name}/0`]: value });
}

/** Draws an edge from one of a step's outputs to another step. */
async function connect(from, output, to) {
  await button("Fit view").click();
  const start = box(from).locator(".react-flow__handle.source").nth(output);
  await start.hover();
  await page.mouse.down();
  const { x, y, width, height } = await box(to).boundingBox();
  await page.mouse.move(x + width / 4, y + height / 2, { steps: 12 });
  await page.mouse.up();
}

const MINUTES = 6;

/** Inserts one minute of orders with slightly later payments, plus one unpaid order. */
function insertMinute(minute) {
  const time = `timestamptz '2026-06-01 12:00+00' + interval '${minute} min'`;
  server.sql(
    `INSERT INTO orders SELECT ${minute} * 100 + i, 1 + i % 2, i, ${time} + i * interval '1 s' FROM generate_series(1, 11) i;
     INSERT INTO payments SELECT ${minute} * 100 + i, ${minute} * 100 + i, i + 0.25, ${time} + i * interval '2 s' FROM generate_series(1, 10) i`,
    "shop",
  );
}

test("a CDC stream is validated, mapped, enriched, joined and aggregated, counting each change once", async () => {
  const database = { host: "127.0.0.1", port: String(server.port), user: "postgres", dbname: "shop" };
  await apiRequest(page, "POST", "/api/sources", {
    id: "customers",
    type: "sql_query",
    config: { ...database, driver: "postgres", table: "customers" },
  });
  await openPage(page, "/workflows");
  await button("Create workflow").click();
  await page.getByRole("menuitem", { name: "From scratch" }).click();
  await page
    .getByRole("option", { name: /^PostgreSQL/ })
    .first()
    .click();
  await fill(database);
  for (const table of ["orders", "payments"]) {
    await panel().getByLabel("Add by name").fill(table);
    await panel().getByRole("group", { name: "tables" }).getByRole("button", { name: "Add" }).click();
  }
  await addStep("postgres_cdc", /^Condition/, { vrl: '%table == "orders"' });
  await addStep("condition: true", /^Validate/, { schema: '{"required": ["total"]}' });
  await addStep("validate", /^Set fields/, { vrl: ".order = del(.id)" });
  const country = { source: "customers", "keys/0": "customer", to: "country", value: "country" };
  await addStep("mapping", /^Lookup/, country);
  await addListItem("by", "id");
  const times = { time: "at", wait: "1s", idle: "0s" };
  await addStep("lookup", /^Join/, { "on/0": "order", to: "payment", within: "1h", ...times });
  await connect("condition", 1, "join");
  await box("join").click();
  const paid = { "compute/0/field": "payment.paid", "compute/0/to": "paid", size: "1m", ...times };
  await addStep("join", /^Aggregate/, paid);
  await panel().locator('[id$="/config/compute/0/function"]').selectOption("sum");
  await addListItem("by", "country");
  await addStep("aggregate", /^File/);
  await page.getByText(/^\d+ errors?$/).waitFor({ state: "detached" });
  await button("Publish").click();
  await button("Publish and start").click();
  await page.getByTestId("facts").getByText("Running").waitFor();
  for (let minute = 0; minute < MINUTES; minute++) {
    insertMinute(minute);
    await node.killAndRestart();
  }
  // Later events advance the watermark and close the earlier windows.
  insertMinute(99);
  // A kill can make the sink repeat a line. Each window must still have exactly one result.
  const sums = () => {
    const results = new Map(messages(node, "data/workflow.ndjson").map((row) => [JSON.stringify(row), row]));
    return [...results.values()].map(({ country, paid }) => `${country} ${paid}`);
  };
  const expected = ["de 26.25", "se 31.25"].flatMap((sum) => Array(MINUTES).fill(sum));
  await expectEventually(node, () => sums().sort(), expected);
  await page.reload();
  assert.deepEqual(await auditPage(page), []);
});
