// Selecting, previewing and replicating tables, and reporting unmet prerequisites with their fixes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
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
import { startAcceptingService } from "./fixtures/mock-services.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { expectEventually, messages } from "./journeys/first-message.mjs";
import { waitForValue } from "./fixtures/wait.mjs";

const SHOP = `
  CREATE TABLE customers (id bigint PRIMARY KEY, full_name text NOT NULL, photo bytea, note text);
  INSERT INTO customers VALUES (1, '<b>Ann</b>', '\\x00ff10', NULL), (2, 'Bo', NULL, repeat('long ', 100));
  CREATE TABLE orders (id bigint PRIMARY KEY, "customerId" bigint, total numeric(12,2));
  INSERT INTO orders SELECT i, 1 + i % 2, i * 1.25 FROM generate_series(1, 300) i;
  CREATE SCHEMA crm; CREATE TABLE crm.visits (at timestamptz); ANALYZE;`;

/** The UI must stay responsive with this many tables. */
const MANY = 5_000;

let node, browser, page, server;
before(async () => {
  server = await startPostgres();
  for (const name of ["shop", "warehouse", "many"]) server.sql(`CREATE DATABASE ${name}`);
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

const dialog = () => page.getByRole("dialog");

/** Fills in a database's connection settings. */
async function fill(where, database, user = "postgres") {
  await where.getByLabel("Host").fill("127.0.0.1");
  await where.getByLabel("Port").fill(String(server.port));
  await where.getByLabel("Database").fill(database);
  await where.getByLabel("User").fill(user);
}

/** Waits until a query returns the expected result. */
const expectQuery = (sql, expected, database) =>
  expectEventually(node, () => server.sql(sql, database), expected);

/** Opens a template from the workflow list's menu. */
async function openTemplate(title) {
  await openPage(page, "/workflows");
  await page.getByRole("button", { name: "Create workflow" }).click();
  await page.getByRole("menuitem", { name: title }).click();
  await dialog().waitFor();
}

const source = (id, tables, user = "postgres") => ({
  id,
  type: "postgres_cdc",
  config: { host: "127.0.0.1", port: server.port, user, dbname: "shop", tables },
});

test("selects two tables by keyboard, previews them and replicates them to another database", async () => {
  await openTemplate("PostgreSQL or MySQL → SQL database");
  const from = dialog().getByRole("group", { name: "Read from" });
  const list = from.getByRole("button", { name: "List tables" });
  await dialog().getByRole("button", { name: "Validate and start" }).click();
  await from.getByText("is missing").first().waitFor();
  await fill(from, "shop");
  await list.click();
  await from.getByRole("listbox").waitFor();
  await from.getByLabel("Search tables").fill("customers");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Space");
  await from.getByRole("button", { name: "Remove public.customers" }).waitFor();
  await from.getByLabel("Search tables").fill("");
  await from.getByRole("option", { name: /^orders/ }).click();

  await from.getByRole("button", { name: "Preview public.customers" }).click();
  const sample = from.getByRole("table", { name: "First rows of public.customers" });
  await sample.getByRole("cell", { name: "<b>Ann</b>", exact: true }).waitFor();
  assert.equal(await sample.locator("b").count(), 0, "HTML in a row is rendered as text");
  const cells = await sample.getByRole("cell").allTextContents();
  assert.deepEqual(cells.slice(0, 4), ["1", "<b>Ann</b>", "binary, 3 B", "null"]);
  assert.match(cells.at(-1), /^long long .{50}…$/);

  await fill(dialog().getByRole("group", { name: "Write to" }), "warehouse");
  await dialog().getByRole("button", { name: "Validate and start" }).click();
  // The test server has no WAL retention limit, which produces a warning.
  await page.getByTestId("needed").getByText("max_slot_wal_keep_size").first().waitFor();
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await dialog().getByRole("button", { name: "Start anyway" }).click();
  await page.getByTestId("copying").waitFor();
  await expectQuery("SELECT count(*), sum(total) FROM orders", "300|56437.50", "warehouse");
  await expectQuery(
    "SELECT full_name, photo FROM customers WHERE id = 1",
    "<b>Ann</b>|\\x00ff10",
    "warehouse",
  );
  server.sql("DELETE FROM orders WHERE id > 10; UPDATE customers SET full_name = 'Ann' WHERE id = 1", "shop");
  await expectQuery("SELECT count(*) FROM orders", "10", "warehouse");
  await expectQuery("SELECT full_name FROM customers WHERE id = 1", "Ann", "warehouse");
});

/** Replicates a new two-row table with a template, then changes it. `rows` returns the delivered messages. */
async function expectReplication(title, table, rows, url) {
  server.sql(`CREATE TABLE ${table} (id int PRIMARY KEY, city text)`, "shop");
  server.sql(`INSERT INTO ${table} VALUES (1, 'Bonn'), (2, 'Köln')`, "shop");
  await openTemplate(title);
  const from = dialog().getByRole("group", { name: "Read from" });
  await fill(from, "shop");
  await from.getByRole("button", { name: "List tables" }).click();
  await from.getByRole("option", { name: new RegExp(`^${table}`) }).click();
  if (url) await dialog().getByRole("group", { name: "Write to" }).getByRole("textbox").fill(url);
  await dialog().getByRole("button", { name: "Validate and start" }).click();
  await dialog().getByRole("button", { name: "Start anyway" }).click();

  // A file keeps the total order, but an HTTP API gets different rows concurrently.
  const arrange = (changes) => (url ? changes.toSorted() : changes);
  const expectRows = (expected) => {
    const summarize = (row) => [row.table, row.operation, row.payload?.city];
    return expectEventually(node, () => arrange(rows().map(summarize)), arrange(expected));
  };
  const copied = ["Bonn", "Köln"].map((city) => [table, "snapshot", city]);
  await expectRows(copied);

  server.sql(`UPDATE ${table} SET city = 'Ulm' WHERE id = 2; DELETE FROM ${table} WHERE id = 1`, "shop");
  await expectRows([...copied, [table, "update", "Ulm"], [table, "delete", undefined]]);
}

test("replicates rows and changes to a file", LONG, () =>
  expectReplication("PostgreSQL or MySQL → file", "parcels", () =>
    messages(node, "data/database-to-files.ndjson"),
  ),
);

test("replicates rows and changes to an HTTP API", LONG, async () => {
  const received = [];
  const service = await startAcceptingService((body) => received.push(JSON.parse(body)));
  await expectReplication("PostgreSQL or MySQL → HTTP API", "letters", () => received, service.url);
  service.close();
});

test("re-snapshots one table after confirmation", async () => {
  server.sql("DELETE FROM orders", "warehouse");
  await openPage(page, "/workflows/database-to-database");
  await page.getByRole("button", { name: "Re-snapshot tables" }).click();
  await dialog().getByLabel("Tables to snapshot").selectOption("public.orders");
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await dialog().getByRole("button", { name: "Re-snapshot" }).click();
  await dialog().waitFor({ state: "hidden" });
  await expectQuery("SELECT count(*) FROM orders", "10", "warehouse");
});

test("lists unmet prerequisites, with statements that fix them", async () => {
  server.sql("CREATE ROLE guest LOGIN");
  await apiRequest(page, "POST", "/api/sources", source("guests", ["public.customers"], "guest"));
  await openPage(page, "/sources/guests");
  const statements = async () => {
    await page.getByRole("button", { name: "Test connection" }).click();
    const found = page.getByRole("region", { name: "Required before starting" });
    await found.or(page.getByText("Connection succeeded")).first().waitFor();
    return found
      .locator("code + button")
      .evaluateAll((all) => all.map((item) => item.previousSibling.textContent));
  };
  const found = await statements();
  const grants = ['ALTER ROLE "guest" REPLICATION', 'GRANT SELECT ON "public"."customers" TO "guest"'];
  assert.deepEqual(found.slice(0, 2), grants);
  assert.deepEqual(await auditPage(page), []);
  for (const statement of grants) server.sql(statement, "shop");
  await page.reload();
  assert.deepEqual(await statements(), found.slice(2));
});

test("preserves configured tables and marks those missing from the server", async () => {
  const typed = ["customers", "public.gone", "crm.*"];
  await apiRequest(page, "POST", "/api/sources", source("typed", typed));
  await openPage(page, "/sources/typed");
  await page.getByRole("button", { name: "List tables" }).click();
  await page.getByRole("listbox").waitFor();
  const missing = page.getByRole("listitem").filter({ hasText: "not found on server" });
  assert.match(await missing.textContent(), /^public\.gone/);
  const selected = page.getByRole("listbox").getByRole("option", { selected: true });
  assert.deepEqual(
    (await selected.allTextContents()).map((item) => item.split(/about|included|\d/)[0]),
    ["All tables in crm", "visits", "customers"],
  );
  await page.getByRole("option", { name: /^orders/ }).click();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByText("Saved: typed").waitFor();
  const { config } = await apiRequest(page, "GET", "/api/sources/typed");
  assert.deepEqual(config.tables, [...typed, "public.orders"]);
});

test("shows the server's connection error", async () => {
  const unreachable = source("away", ["public.orders"]);
  await apiRequest(page, "POST", "/api/sources", {
    ...unreachable,
    config: { ...unreachable.config, dbname: "nowhere" },
  });
  await openPage(page, "/sources/away");
  await page.getByRole("button", { name: "List tables" }).click();
  await page
    .getByRole("alert")
    .getByText(/nowhere/)
    .first()
    .waitFor();
});

test("matches columns by exact and normalized name, and marks type mismatches", async () => {
  server.sql("CREATE TABLE sales (id bigint PRIMARY KEY, customer_id bigint, total integer)", "warehouse");
  const config = { host: "127.0.0.1", port: server.port, user: "postgres", dbname: "warehouse" };
  await apiRequest(page, "POST", "/api/sinks", {
    id: "sales",
    type: "postgres",
    config: { ...config, table: "x" },
  });
  await openPage(page, "/sinks/sales");
  await page.getByRole("button", { name: "Select table" }).click();
  await page.getByRole("option", { name: /^sales/ }).click();
  await page.getByRole("button", { name: "Map from a source table" }).click();
  await page.getByLabel("Source", { exact: true }).selectOption("typed");
  await page.getByLabel("Source table").selectOption("public.orders");
  await page.getByRole("button", { name: "Suggest mapping" }).click();
  const target = (column) => page.getByLabel(`Target column for ${column}`);
  await target("id").waitFor();
  await waitForValue(() => target("customerId").inputValue(), "customer_id");
  await page.getByText("numeric(12,2) to integer").waitFor();
  await target("total").selectOption("");
  assert.deepEqual(await auditPage(page), []);
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByText("Saved: sales").waitFor();
  const saved = await apiRequest(page, "GET", "/api/sinks/sales");
  assert.deepEqual(saved.config.columns, [
    { source_field: "id", target_column: "id", is_primary_key: true },
    { source_field: "customerId", target_column: "customer_id" },
  ]);
});

test("compares a name-matched sink with the source table", async () => {
  const path = `${node.directory}/copy.db`;
  // An empty file is a valid empty database.
  writeFileSync(path, "");
  await apiRequest(page, "POST", "/api/sinks", {
    id: "lite",
    type: "sqlite",
    config: { path, table: "{table}" },
  });
  await openPage(page, "/sinks/lite");
  await page.getByLabel("Source", { exact: true }).selectOption("typed");
  await page.getByRole("button", { name: "Compare" }).click();
  await page.getByText("The target table does not exist yet").waitFor();
  assert.deepEqual(await auditPage(page), []);
});

test(`virtualizes and searches a list of ${MANY} tables`, LONG, async () => {
  const createTables = `DO $$ BEGIN FOR i IN 1..${MANY} LOOP EXECUTE format('CREATE TABLE t_%s (id int PRIMARY KEY)', i);
    IF i % 500 = 0 THEN COMMIT; END IF; END LOOP; END $$`;
  server.sql(createTables, "many");
  const many = source("many", ["public.t_1"]);
  await apiRequest(page, "POST", "/api/sources", { ...many, config: { ...many.config, dbname: "many" } });
  await openPage(page, "/sources/many");
  await page.getByRole("button", { name: "List tables" }).click();
  await page.getByText("5,000 tables").first().waitFor();
  assert.ok((await page.getByRole("listbox").getByRole("option").count()) < 60);
  await page.getByLabel("Search tables").fill("t_4999");
  await page.getByText("1 of 5,000 tables").waitFor();
  await page.getByRole("option", { name: /^t_4999/ }).click();
  await page.getByRole("button", { name: "Remove public.t_4999" }).waitFor();
  // The last row is reachable by keyboard, although it was not rendered.
  await page.getByLabel("Search tables").fill("");
  await page.getByText("5,000 tables").first().waitFor();
  await page.getByRole("listbox").focus();
  await page.keyboard.press("End");
  await page.locator('[role=option][data-active][aria-posinset="5001"]').waitFor();
});
