// The Tables view of a CDC workflow: a schema change, a copy that is changed behind its back, and the repair.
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
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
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
  await apiRequest(page, "POST", "/api/sources", {
    id: "shop",
    type: "postgres_cdc",
    config: {
      connection_string: server.url("shop"),
      tables: ["public.customers", "public.orders"],
      heartbeat_ms: 1_000,
    },
  });
  await apiRequest(page, "POST", "/api/sinks", {
    id: "copy",
    type: "postgres",
    config: { connection_string: server.url("copy") },
  });
  await apiRequest(page, "POST", "/api/workflows", {
    id: "shop",
    nodes: [
      { id: "in", type: "source", ref_id: "shop" },
      { id: "out", type: "sink", ref_id: "copy" },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  });
  await apiRequest(page, "POST", "/api/workflows/shop/start");
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await server?.stop();
});

const row = (table) => page.locator(`[data-row="public.${table}"]`);
const button = (name) => page.getByRole("button", { name, exact: true });
const headline = (health) => page.locator(`[data-testid=headline][data-standing=${health}]`);
const confirm = (name) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
const totals = () => server.sql("SELECT string_agg(total::text, ' ' ORDER BY id) FROM orders", "copy");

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
  assert.deepEqual(await auditPage(page), []);

  await openPage(page, "/workflows/shop");
  await page.locator("[data-kind=table_diverged]").waitFor();
  await node.killAndRestart();
  await openPage(page, "/workflows/shop?tab=tables");
  await headline("diverged").waitFor();
  await button("Actions for public.orders").click();
  await page.getByRole("menuitem", { name: "Repair", exact: true }).click();
  await confirm("Repair");
  await row("orders").getByText("Streaming").waitFor();
  assert.equal(totals(), "10 20");
  await headline("diverged").waitFor({ state: "detached" });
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
