// A file becomes a typed table: upload, preview, corrections, and who may store what on the node.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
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
import { waitForValue } from "./fixtures/wait.mjs";
import { countingUser } from "./journeys/counting-user.mjs";

const ORDERS = `id,zip,city,total,paid,ordered
9007199254740993,01067,Köln,1234.50,true,2026-01-31
2,10115,<b>Bonn</b>,0.10,false,
`;
const TYPES = "bigint, text, text, numeric(18,2), boolean, date";
const ROWS = "2|10115|<b>Bonn</b>|0.10|f|\n9007199254740993|01067|Köln|1234.50|t|2026-01-31";

let node, browser, page, server;
before(async () => {
  // As on a stock server. Otherwise the wizard would stop at a warning.
  server = await startPostgres({ fsync: "on" });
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

const button = (name) => page.getByRole("button", { name, exact: true });
const host = () => page.locator('[id="/sinks/config/host"]');
const cell = (name) => page.getByRole("cell", { name, exact: true }).first();
const copyState = (name) => page.getByRole("region", { name: "Copy" }).getByRole("heading", { name });
const file = (name, text, encoding) => ({ name, mimeType: "text/csv", buffer: Buffer.from(text, encoding) });
const rowsOf = (table) => server.sql(`SELECT * FROM ${table} ORDER BY 1`);
const typesOf = (table) =>
  server.sql(`SELECT string_agg(format_type(atttypid, atttypmod), ', ' ORDER BY attnum)
    FROM pg_attribute WHERE attrelid = '${table}'::regclass AND attnum > 0`);

/** Opens the wizard, and uploads a file if one is given. */
async function openWizard(upload, tab = page) {
  await openPage(tab, "/workflows");
  const user = countingUser(tab);
  await user.click(tab.getByRole("button", { name: "Create workflow" }));
  await user.click(tab.getByRole("menuitem", { name: "CSV or Excel file → SQL database" }));
  if (upload) await user.upload(button("Choose file"), upload);
  return user;
}

async function load(label) {
  await host().fill(server.url());
  await button(label).click();
}

test("a CSV file becomes a typed table in at most 8 interactions", async (t) => {
  const user = await openWizard(file("Export (3).csv", ORDERS));
  for (const column of ORDERS.split("\n")[0].split(",")) await user.see(page.getByLabel(`Type of ${column}`));
  await user.see(cell("<b>Bonn</b>"));
  await user.fill(host(), server.url());
  await user.fill(page.getByRole("textbox", { name: "Table" }), "orders");
  await user.click(button("Load 2 rows"));
  await user.see(copyState("Copied"));

  t.diagnostic(`${user.count()} interactions`);
  assert.ok(user.count() <= 8, user.steps().join("\n"));
  assert.deepEqual([typesOf("orders"), rowsOf("orders")], [TYPES, ROWS]);
  assert.deepEqual(await auditPage(page), []);
});

test("so does a file with 30 columns, whose types are all in view", LONG, async () => {
  const names = Array.from({ length: 30 }, (_, index) => `a_rather_long_column_name_${index}`);
  const values = names.map(
    (_, index) => [index + 2, `text ${index}`, "2026-01-31 10:00:00+01:00"][index % 3],
  );
  const user = await openWizard(file("wide.csv", `${names.join()}\n${`${values.join()}\n`.repeat(20)}`));
  for (const name of names) await user.see(page.getByLabel(`Type of ${name}`, { exact: true }));
  await user.see(cell("text 1"));
  await user.fill(host(), server.url());
  await user.fill(page.getByRole("textbox", { name: "Table" }), "readings");
  await user.click(button("Load 20 rows"));
  await user.see(copyState("Copied"));

  assert.ok(user.count() <= 8, user.steps().join("\n"));
  assert.equal(typesOf("readings"), Array(10).fill("bigint, text, timestamp with time zone").join(", "));
});

test("another dialect gives the same rows, and an existing table is announced", async () => {
  const lines = [
    "Orders of January",
    "",
    "id;zip;city;total;paid;ordered",
    "9007199254740993;01067;Köln;1.234,50;TRUE;31.01.2026",
    "2;10115;<b>Bonn</b>;0,10;FALSE;",
  ];
  server.sql("CREATE TABLE january (LIKE orders)");
  await openWizard(file("January.csv", lines.join("\r\n"), "latin1"));
  await cell("Köln").waitFor();
  const selected = await page.locator("option:checked").allTextContents();
  for (const detected of ["Semicolon", "windows-1252", "Line 3", "1.234,56"])
    assert.ok(selected.includes(`${detected} (detected)`), selected.join());

  await load("Load 2 rows");
  await page.getByTestId("needed").getByText("already exists").waitFor();
  await button("Start anyway").click();
  await waitForValue(() => rowsOf("january"), ROWS);
});

test("I12: doubts are put to the user, and a late value that does not fit is shown and kept", async () => {
  const lines = Array.from({ length: 5_000 }, (_, index) => `${index + 1},01/02/2026,7\n`);
  await openWizard(file("stock.csv", `${lines.join("")}5001,03/04/2026,a few\n`));
  await button("It is data").waitFor();
  assert.ok(await button("Load 5,000 rows").isDisabled());
  await button("It is data").click();
  await page.getByText("row 5,001 has “a few”").waitFor();
  await page.getByLabel("Type of column_3").selectOption("Integer");
  await page.getByLabel("Name of column 3").fill("units");
  await page.keyboard.press("Enter");
  await page.getByText("Row 5,001: “a few” does not fit the type of “units”").waitFor();
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await button("Day first").click();
  await cell("2026-02-01").waitFor();

  await load("Load 5,000 of 5,001 rows");
  await copyState("Needs attention").waitFor();
  await page.locator("[data-row=stock]").getByText("5,000", { exact: true }).waitFor();
  assert.equal(typesOf("stock"), "bigint, date, bigint");
  assert.equal(server.sql("SELECT count(*), sum(units), max(column_2) FROM stock"), "5000|35000|2026-02-01");
  await button("View 1 dead letter").waitFor();
  assert.deepEqual(await auditPage(page), []);
});

test("I3: that row is corrected and loaded after its workflow has completed", async () => {
  await openPage(page, "/dead-letters?workflow=load-stock");
  await page.getByRole("link", { name: /^Dead letter .+\/0/ }).click();
  const payload = page.locator(".cm-focused .cm-content");
  await payload.fill((await payload.innerText()).replace('"a few"', "3"));
  await button("Replay with changes").click();
  await waitForValue(() => server.sql("SELECT * FROM stock WHERE units = 3"), "5001|2026-04-03|3");

  await openPage(page, "/workflows/load-stock");
  await copyState("Copied").waitFor();
  await page.getByText("5,001 rows written to 1 table").waitFor();
});

test("a sheet of a workbook on the node is loaded through a saved connection", LONG, async () => {
  await apiRequest(page, "POST", "/api/connections", {
    id: "warehouse",
    type: "postgres",
    config: { connection_string: server.url() },
  });
  await openWizard();
  await page.getByLabel("Or use a file on the node").fill(join(import.meta.dirname, "fixtures/shop.xlsx"));
  await button("Preview").click();
  await cell("Ann").waitFor();
  await page.getByLabel("Sheet").selectOption("Stores");
  await cell("01067").waitFor();
  await page.locator('[id="/sinks/connection"]').selectOption("warehouse");
  await button("Load 2 rows").click();
  await copyState("Copied").waitFor();
  assert.deepEqual([typesOf("shop"), rowsOf("shop")], ["text, date", "01067|2026-01-31\n10115|2026-02-01"]);
});

test("an upload survives a crash, is not loaded twice, and can be deleted", async () => {
  await node.killAndRestart();
  await openPage(page, "/workflows/load-orders");
  await page.getByText("2 rows written to 1 table").waitFor();
  const { path } = (await apiRequest(page, "GET", "/api/uploads")).data.at(-1);
  assert.equal(readFileSync(path, "utf8"), ORDERS);

  await openWizard();
  await button("Delete Export (3).csv").click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete", exact: true }).click();
  await page.getByText("reads this file").waitFor();
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await button("Delete anyway").click();
  await waitForValue(() => existsSync(path), false);
  assert.equal(rowsOf("orders"), ROWS);
});

test("I10: uploads are limited by role, size and the access policy", async () => {
  const headersOf = async (role) => {
    const { token } = await apiRequest(page, "POST", "/api/tokens", { name: role, role });
    return { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
  };
  const editor = await headersOf("Editor");
  const url = `${node.origin}/api/uploads`;
  const upload = (headers, body) => fetch(`${url}?name=../a.csv`, { method: "POST", headers, body });
  const preview = (path, more) => {
    const body = JSON.stringify({ type: "file", config: { local_path: path, format: "csv" }, ...more });
    return fetch(`${url}/preview`, { method: "POST", headers: editor, body });
  };

  assert.equal((await upload(await headersOf("Viewer"))).status, 403);
  assert.equal((await upload(editor)).status, 422);
  const { id, path } = await (await upload(editor, ORDERS)).json();
  assert.ok(path.endsWith(`/uploaded-files/${id}/a.csv`), path);
  assert.equal((await preview(path)).status, 200);
  assert.match(await (await preview(path, { worker_id: "other" })).text(), /is on worker `other`/);

  const huge = request(`${url}?name=a.csv`, {
    method: "POST",
    headers: { ...editor, "Content-Length": 2 ** 27 + 1 },
  });
  huge.flushHeaders();
  const [refusal] = await once(huge, "response");
  assert.equal(refusal.resume().statusCode, 413);

  const policy = `${node.origin}/api/settings/access_policy`;
  const headers = await headersOf("Administrator");
  headers["If-Match"] = (await fetch(policy, { headers })).headers.get("etag");
  await fetch(policy, { method: "PUT", headers, body: JSON.stringify({ value: { paths: [] } }) });
  assert.equal((await upload(editor)).status, 403);
  assert.equal((await fetch(`${url}/${id}`, { method: "DELETE", headers: editor })).status, 403);
  assert.match(await (await preview(path)).text(), /access policy/);
});

test("a node without a worker says so instead of taking a file", LONG, async (t) => {
  const apiNode = await startNode({ mode: "api" });
  t.after(() => apiNode.stop());
  const tab = await newPage(browser, apiNode);
  await completeSetup(tab, apiNode);
  await openWizard(undefined, tab);
  await tab.getByRole("dialog").getByText("other nodes cannot read its files").waitFor();
  await assert.rejects(apiRequest(tab, "POST", "/api/uploads?name=a.csv"), /409/);
});
