// A database copy: its setup, a schema change, a copy that is changed behind its back, and the repair.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  auditPage,
  completeSetup,
  launchBrowser,
  newPage,
  openPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { countingUser } from "./journeys/counting-user.mjs";
import { expectEventually } from "./journeys/first-message.mjs";

/** A key that a JavaScript number cannot hold. */
const KEY = "9007199254740993";

const SHOP = `
  CREATE TABLE customers (id bigint PRIMARY KEY, country text);
  INSERT INTO customers VALUES (1, 'se');
  CREATE TABLE orders (id bigint PRIMARY KEY, total integer);
  INSERT INTO orders VALUES (1, 10), (${KEY}, 20);`;

let node, browser, page, server;
before(async () => {
  server = await startPostgres();
  for (const database of ["shop", "copy"]) server.sql(`CREATE DATABASE ${database}`);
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

const row = (table) => page.locator(`[data-row="public.${table}"]`);
const button = (name) => page.getByRole("button", { name, exact: true });
const headline = (health) => page.locator(`[data-testid=headline][data-standing=${health}]`);
const copyState = (name) => page.getByRole("region", { name: "Copy" }).getByRole("heading", { name });
const problems = (table) => page.locator(`[data-problems="public.${table}"]`);
const confirm = (name) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
const totals = () => server.sql("SELECT string_agg(total::text, ' ' ORDER BY id) FROM orders", "copy");

test("a database is copied and verified in at most 12 interactions", async (t) => {
  await openPage(page, "/workflows");
  const user = countingUser(page);
  await user.click(button("Create workflow"));
  await user.click(page.getByRole("menuitem", { name: "PostgreSQL or MySQL → SQL database" }));
  await page.locator('[id="/sources/config/host"]:focus').waitFor();
  await user.type(server.url("shop"));
  await user.click(button("List tables"));
  await user.click(page.getByRole("option", { name: /^All tables in public/ }));
  await user.fill(page.locator('[id="/sinks/config/host"]'), server.url("copy"));
  await user.fill(page.getByLabel("Workflow name"), "shop");
  await user.click(button("Validate and start"));
  // The server has no WAL retention limit, which produces a warning.
  await user.see(page.getByTestId("needed"));
  await user.click(button("Start anyway"));
  await user.see(copyState("Caught up"));
  await user.click(button("Verify copy"));
  await user.see(copyState("Verified"));
  for (const table of ["customers", "orders"]) {
    await user.see(row(table).locator("[role=progressbar][aria-valuenow='100']"));
    const query = `SELECT * FROM ${table} ORDER BY id`;
    assert.equal(server.sql(query, "copy"), server.sql(query, "shop"));
  }

  t.diagnostic(`${user.count()} interactions`);
  assert.ok(user.count() <= 12, user.steps().join("\n"));
  assert.deepEqual(await auditPage(page), []);
});

test("tables are listed with their last schema change, and can be searched", async () => {
  await openPage(page, "/workflows/shop");
  await page.getByRole("tab", { name: "Tables" }).click();
  await row("orders").getByText("Streaming").waitFor();
  server.sql("ALTER TABLE customers ADD tier text DEFAULT 'basic'; INSERT INTO customers VALUES (2)", "shop");
  await row("customers").getByText("tier").waitFor();
  await page.getByRole("searchbox", { name: "Search by table name" }).fill("ORD");
  await row("customers").waitFor({ state: "detached" });
  assert.equal(await row("orders").count(), 1);
});

test("I12: a copy that differs is never shown as healthy, even after a crash, until it is repaired", async () => {
  await expectEventually(node, totals, "10 20");
  server.sql(`UPDATE orders SET total = 21 WHERE id = ${KEY}`, "copy");
  await openPage(page, "/workflows/shop?tab=tables");
  await button("Verify all").click();
  await confirm("Verify");
  await page.getByText("The copies differ").waitFor();
  await button("Show the rows that differ in public.orders").click();
  const differences = page.getByRole("table", { name: "Rows that differ in public.orders" });
  await differences.getByText(`id = ${KEY}`).waitFor();
  await differences.getByText("total: expected 20, found 21").waitFor();
  await row("orders").getByText("Diverged").waitFor();
  await headline("diverged").waitFor();
  assert.doesNotMatch(await page.getByRole("main").innerText(), /hermod (workflow|verify)/);
  assert.deepEqual(await auditPage(page), []);

  await openPage(page, "/workflows/shop");
  await page.locator("[data-kind=table_diverged]").waitFor();
  await node.killAndRestart();
  await openPage(page, "/workflows/shop?tab=tables");
  await headline("diverged").waitFor();
  await copyState("Needs attention").waitFor();
  await row("orders").getByText("2", { exact: true }).waitFor();
  await problems("orders").getByRole("button", { name: "Repair" }).click();
  await confirm("Repair");
  await row("orders").getByText("Streaming").waitFor();
  assert.equal(totals(), "10 20");
  await headline("diverged").waitFor({ state: "detached" });
});

test("a repair that restores a column counts its rows", LONG, async () => {
  server.sql("ALTER TABLE orders DROP total", "copy");
  await openPage(page, "/workflows/shop?tab=tables");
  await button("Repair all").click();
  await confirm("Repair");
  await page.getByText("2 repaired").waitFor({ timeout: 120_000 });
  assert.equal(totals(), "10 20");
});

test("a new table without a key shows the SQL that lets it be captured", LONG, async () => {
  server.sql("CREATE TABLE visits (page text); INSERT INTO visits VALUES ('home')", "shop");
  await openPage(page, "/workflows/shop?tab=tables");
  const fix = await problems("visits").locator("code", { hasText: "ALTER TABLE" }).innerText();
  assert.equal(await problems("visits").getByRole("button", { name: "Re-snapshot" }).count(), 0);

  server.sql(fix, "shop");
  await row("visits").getByText("Streaming").waitFor();
  assert.equal(server.sql("TABLE visits", "copy"), "home");
});

test("a schedule is saved in the workflow", async () => {
  await openPage(page, "/workflows/shop?tab=tables");
  await button("Edit schedule").click();
  await page.getByRole("dialog").getByRole("textbox", { name: "Schedule" }).fill("0 3 * * *");
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await confirm("Save");
  await page.getByText("Schedule saved").waitFor();
  const { verify } = await apiRequest(page, "GET", "/api/workflows/shop");
  assert.equal(verify.schedule, "0 3 * * *");
});

test("a rejected row leads to its dead letter", async () => {
  server.sql("ALTER TABLE orders ADD CHECK (total > 0)", "copy");
  server.sql("INSERT INTO orders VALUES (3, -1)", "shop");
  await copyState("Needs attention").waitFor();
  await problems("orders").getByRole("button", { name: "View 1 dead letter" }).click();
  await page.waitForURL("**/dead-letters?workflow=shop");
});
