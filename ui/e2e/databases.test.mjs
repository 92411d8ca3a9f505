// Selecting, previewing and replicating tables, and reporting unmet prerequisites with their fixes.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { ask, launch, looks, open, setUp, visitor } from "./browser.mjs";
import { takingService } from "./fleet.mjs";
import { startNode } from "./node.mjs";
import { startPostgres } from "./postgres.mjs";
import { becomes, messages } from "./walks.mjs";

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
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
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
const answers = (sql, expected, database) => becomes(node, () => server.sql(sql, database), expected);

/** Opens a template from the workflow list's menu. */
async function begin(title) {
  await open(page, "/workflows");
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
  await begin("Database → database");
  const from = dialog().getByRole("group", { name: "Read from" });
  const list = from.getByRole("button", { name: "List tables" });
  assert.equal(await list.isDisabled(), true, "nothing is asked before it is said where");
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
  assert.equal(await sample.locator("b").count(), 0, "what people have written stays text");
  const cells = await sample.getByRole("cell").allTextContents();
  assert.deepEqual(cells.slice(0, 4), ["1", "<b>Ann</b>", "binary, 3 B", "null"]);
  assert.match(cells.at(-1), /^long long .{50}…$/);

  await fill(dialog().getByRole("group", { name: "Write to" }), "warehouse");
  await dialog().getByRole("button", { name: "Validate and start" }).click();
  // The test server has no WAL retention limit, which produces a warning.
  await page.getByTestId("needed").getByText("max_slot_wal_keep_size").first().waitFor();
  assert.deepEqual(await looks(page, "[role=dialog]"), []);
  await dialog().getByRole("button", { name: "Start anyway" }).click();
  await page.getByTestId("copying").waitFor();
  await answers("SELECT count(*), sum(total) FROM orders", "300|56437.50", "warehouse");
  await answers("SELECT full_name, photo FROM customers WHERE id = 1", "<b>Ann</b>|\\x00ff10", "warehouse");
  server.sql("DELETE FROM orders WHERE id > 10; UPDATE customers SET full_name = 'Ann' WHERE id = 1", "shop");
  await answers("SELECT count(*) FROM orders", "10", "warehouse");
  await answers("SELECT full_name FROM customers WHERE id = 1", "Ann", "warehouse");
});

/** Replicates a new two-row table with a template, then changes it. `rows` returns the delivered messages. */
async function arrives(title, table, rows, url) {
  server.sql(`CREATE TABLE ${table} (id int PRIMARY KEY, city text)`, "shop");
  server.sql(`INSERT INTO ${table} VALUES (1, 'Bonn'), (2, 'Köln')`, "shop");
  await begin(title);
  const from = dialog().getByRole("group", { name: "Read from" });
  await fill(from, "shop");
  await from.getByRole("button", { name: "List tables" }).click();
  await from.getByRole("option", { name: new RegExp(`^${table}`) }).click();
  if (url) await dialog().getByRole("group", { name: "Write to" }).getByRole("textbox").fill(url);
  await dialog().getByRole("button", { name: "Validate and start" }).click();
  await dialog().getByRole("button", { name: "Start anyway" }).click();
  const seen = () => rows().map((row) => [row.table, row.operation, row.payload?.city]);
  const copied = ["Bonn", "Köln"].map((city) => [table, "snapshot", city]);
  await becomes(node, seen, copied);
  server.sql(`UPDATE ${table} SET city = 'Ulm' WHERE id = 2; DELETE FROM ${table} WHERE id = 1`, "shop");
  await becomes(node, seen, [...copied, [table, "update", "Ulm"], [table, "delete", undefined]]);
}

test("replicates rows and changes to a file", () =>
  arrives("Database → file", "parcels", () => messages(node, "data/database-to-files.ndjson")));

test("replicates rows and changes to an HTTP API", async () => {
  const taken = [];
  const service = await takingService((body) => taken.push(JSON.parse(body)));
  await arrives("Database → HTTP API", "letters", () => taken, service.url);
  service.close();
});

test("re-snapshots one table after confirmation", async () => {
  server.sql("DELETE FROM orders", "warehouse");
  await open(page, "/workflows/database-to-database");
  await page.getByRole("button", { name: "Re-snapshot tables" }).click();
  await dialog().getByLabel("Tables to snapshot").selectOption("public.orders");
  assert.deepEqual(await looks(page, "[role=dialog]"), []);
  await dialog().getByRole("button", { name: "Re-snapshot" }).click();
  await dialog().waitFor({ state: "hidden" });
  await answers("SELECT count(*) FROM orders", "10", "warehouse");
});

test("lists unmet prerequisites, with statements that fix them", async () => {
  server.sql("CREATE ROLE guest LOGIN");
  await ask(page, "POST", "/api/sources", source("guests", ["public.customers"], "guest"));
  await open(page, "/sources/guests");
  const statements = async () => {
    await page.getByRole("button", { name: "Test connection" }).click();
    const found = page.getByRole("region", { name: "Required before starting" });
    await found.or(page.getByText("Connection succeeded")).first().waitFor();
    return found
      .locator("code + button")
      .evaluateAll((all) => all.map((each) => each.previousSibling.textContent));
  };
  const found = await statements();
  const rights = ['ALTER ROLE "guest" REPLICATION', 'GRANT SELECT ON "public"."customers" TO "guest"'];
  assert.deepEqual(found.slice(0, 2), rights);
  assert.deepEqual(await looks(page), []);
  for (const statement of rights) server.sql(statement, "shop");
  await page.reload();
  assert.deepEqual(await statements(), found.slice(2));
});

test("preserves configured tables and marks those missing from the server", async () => {
  const typed = ["customers", "public.gone", "crm.*"];
  await ask(page, "POST", "/api/sources", source("typed", typed));
  await open(page, "/sources/typed");
  await page.getByRole("button", { name: "List tables" }).click();
  await page.getByRole("listbox").waitFor();
  const gone = page.getByRole("listitem").filter({ hasText: "not found on server" });
  assert.match(await gone.textContent(), /^public\.gone/);
  const ticked = page.getByRole("listbox").getByRole("option", { selected: true });
  assert.deepEqual(
    (await ticked.allTextContents()).map((each) => each.split(/about|included|\d/)[0]),
    ["All tables in crm", "visits", "customers"],
  );
  await page.getByRole("option", { name: /^orders/ }).click();
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved: typed").waitFor();
  const { config } = await ask(page, "GET", "/api/sources/typed");
  assert.deepEqual(config.tables, [...typed, "public.orders"]);
});

test("shows the server's connection error", async () => {
  const away = source("away", ["public.orders"]);
  await ask(page, "POST", "/api/sources", { ...away, config: { ...away.config, dbname: "nowhere" } });
  await open(page, "/sources/away");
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
  await ask(page, "POST", "/api/sinks", { id: "sales", type: "postgres", config: { ...config, table: "x" } });
  await open(page, "/sinks/sales");
  await page.getByRole("button", { name: "Select table" }).click();
  await page.getByRole("option", { name: /^sales/ }).click();
  await page.getByLabel("Source", { exact: true }).selectOption("typed");
  await page.getByLabel("Source table").selectOption("public.orders");
  await page.getByRole("button", { name: "Suggest mapping" }).click();
  const target = (column) => page.getByLabel(`Target column for ${column}`);
  await target("id").waitFor();
  assert.equal(await target("customerId").inputValue(), "customer_id");
  await page.getByText("numeric(12,2) to integer").waitFor();
  await target("total").selectOption("");
  assert.deepEqual(await looks(page), []);
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Saved: sales").waitFor();
  const saved = await ask(page, "GET", "/api/sinks/sales");
  assert.deepEqual(saved.config.columns, [
    { source_field: "id", target_column: "id", is_primary_key: true },
    { source_field: "customerId", target_column: "customer_id" },
  ]);
});

test("compares a name-matched sink with the source table", async () => {
  const path = `${node.directory}/copy.db`;
  // An empty file is a valid empty database.
  writeFileSync(path, "");
  await ask(page, "POST", "/api/sinks", { id: "lite", type: "sqlite", config: { path, table: "{table}" } });
  await open(page, "/sinks/lite");
  await page.getByLabel("Source", { exact: true }).selectOption("typed");
  await page.getByRole("button", { name: "Compare" }).click();
  await page.getByText("The target table does not exist yet").waitFor();
  assert.deepEqual(await looks(page), []);
});

test(`virtualizes and searches a list of ${MANY} tables`, async () => {
  const make = `DO $$ BEGIN FOR i IN 1..${MANY} LOOP EXECUTE format('CREATE TABLE t_%s (id int PRIMARY KEY)', i);
    IF i % 500 = 0 THEN COMMIT; END IF; END LOOP; END $$`;
  server.sql(make, "many");
  const many = source("many", ["public.t_1"]);
  await ask(page, "POST", "/api/sources", { ...many, config: { ...many.config, dbname: "many" } });
  await open(page, "/sources/many");
  await page.getByRole("button", { name: "List tables" }).click();
  await page.getByText("5,000 tables").first().waitFor({ timeout: 30_000 });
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
