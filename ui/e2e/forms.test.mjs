// The editor's forms: drafts of sources and sinks, their secrets and errors, and saved connections.
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import {
  DESKTOP,
  apiRequest,
  auditPage,
  completeSetup,
  createUser,
  launchBrowser,
  logIn,
  newPage,
  openPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { waitFor } from "./fixtures/wait.mjs";
import { buildWebhookToPostgres } from "./journeys/webhook-to-postgres.mjs";

let node, browser, page, server;
before(async () => {
  server = await startPostgres();
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});
beforeEach(() => page.setViewportSize(DESKTOP));
after(async () => {
  await browser?.close();
  await node?.stop();
  await server?.stop();
});

const button = (name, within = page) => within.getByRole("button", { name, exact: true });
const field = (key, within = page) => within.locator(`input[id$="/config/${key}"]`);
const dialog = () => page.getByRole("dialog");

/** Opens the form of a new sink, in a draft that reads from a webhook. */
async function openNewSink(tab, id, type, config = {}) {
  const document = {
    id,
    nodes: [
      { id: "in", type: "source", ref_id: "new-in" },
      { id: "out", type: "sink", ref_id: "new-out" },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
    sources: [{ id: "new-in", type: "webhook", config: { path: id } }],
    sinks: [{ id: "new-out", type, config }],
  };
  await apiRequest(tab, "PUT", `/api/workflows/${id}/draft`, { document });
  await openPage(tab, `/workflows/${id}/edit?node=out`);
}

async function publish() {
  await button("Publish").click();
  await button("Publish only").click();
  await dialog().waitFor({ state: "hidden" });
}

test("webhook → filter → PostgreSQL with ten typed columns takes at most 18 interactions", async (context) => {
  const steps = await buildWebhookToPostgres(page, server.url());

  const row = "7|Ann|ann@example.com|12.5|NOK|paid|2026-12-20 10:00:00+00|NO|3|by the door";
  assert.equal(server.sql("SET timezone = 'UTC'; SELECT * FROM orders"), row);
  const types = `SELECT string_agg(udt_name, ' ' ORDER BY ordinal_position)
    FROM information_schema.columns WHERE table_name = 'orders'`;
  assert.equal(server.sql(types), "int8 text text numeric text text timestamptz text int8 text");
  const key = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'orders_pkey'";
  assert.equal(server.sql(key), "PRIMARY KEY (id)");
  assert.equal((await apiRequest(page, "GET", "/api/workflows/paid-orders")).name, "Paid orders");
  assert.ok(steps.length <= 18, steps.join("\n"));
  context.diagnostic(`${steps.length} interactions`);
});

test("D12: a filled-in form survives a reload, and its password reaches only the server", async () => {
  await openNewSink(page, "kept", "postgres");
  await page.route("**/draft?exact=true", (route) => route.abort());
  await field("host").fill(server.url().replace("@", ":hunter2@"));
  await field("table").fill("kept_rows");
  const backup = () => page.evaluate(() => JSON.stringify(window.localStorage));
  await waitFor("the browser's backup", async () => (await backup()).includes("kept_rows"));
  assert.doesNotMatch(await backup(), /hunter2/);
  await page.unroute("**/draft?exact=true");

  await button("Infer columns from message").click();
  await page.getByLabel("Type: amount").fill("numeric(12,2)");
  await button("Advanced").click();
  await field("timeout_ms").fill("2");
  await page.getByLabel("Unit: Timeout").selectOption("min");
  const draft = async () => JSON.stringify(await apiRequest(page, "GET", "/api/workflows/kept/draft"));
  await waitFor("the draft to be saved", async () => (await draft()).includes('"timeout_ms":120000'));
  assert.doesNotMatch(await draft(), /hunter2/);

  await page.reload();
  await button("Replace: Password").waitFor();
  assert.equal(await page.getByLabel("Type: amount").inputValue(), "numeric(12,2)");
  await button("Test connection").click();
  await page.getByText("Connection succeeded").waitFor();
  assert.deepEqual(await auditPage(page), []);
  await publish();
  const { config } = await apiRequest(page, "GET", "/api/sinks/kept-postgres");
  assert.deepEqual([config.password, config.timeout_ms], [{ $secret: "set" }, 120_000]);
});

test("D4: a change to a saved sink waits for publishing, and a new address needs the password again", async () => {
  await openPage(page, "/workflows/kept/edit?node=out");
  await field("host").fill("localhost");
  await field("password").and(page.locator("[aria-invalid=true]")).waitFor();
  await button("Discard changes").click();

  await field("table").fill("other_rows");
  await page.getByTestId("facts").getByRole("button").waitFor();
  const saved = async () => (await apiRequest(page, "GET", "/api/sinks/kept-postgres")).config;
  const original = await saved();
  assert.equal(original.table, "kept_rows");
  await publish();
  assert.deepEqual(await saved(), { ...original, table: "other_rows" });
});

test("D8: an error names its step and field, and leads there even under Advanced", async () => {
  await openNewSink(page, "wrong", "postgres", { host: "127.0.0.1", port: server.port, timeout_ms: "soon" });
  await button("Publish").click();
  await button("Publish only").click();
  await button("out › Timeout").waitFor();
  assert.doesNotMatch(await dialog().innerText(), /\/(nodes|sinks|config)/);
  await button("out › Timeout").click();
  await field("timeout_ms").and(page.locator("[aria-invalid=true]:focus")).waitFor();
});

test("a saved connection is created from a form, assigned to another sink and edited", async () => {
  await openNewSink(page, "first", "postgres", { host: "127.0.0.1", port: server.port, user: "postgres" });
  await button("Save as connection…").click();
  await dialog().getByRole("textbox", { name: "Name", exact: true }).fill("Warehouse");
  await button("Save", dialog()).click();
  await dialog().waitFor({ state: "hidden" });
  await field("host").waitFor({ state: "detached" });

  await openPage(page, "/workflows/kept/edit?node=out");
  await page.getByLabel("Saved connection").selectOption("Warehouse");
  await publish();
  const { connection, config } = await apiRequest(page, "GET", "/api/sinks/kept-postgres");
  assert.deepEqual([connection, config.host, config.password], ["Warehouse", undefined, undefined]);

  await openPage(page, "/connections");
  await button("Edit Warehouse").click();
  await dialog().getByText("restarts the workflows that use it: kept").waitFor();
  await page.getByLabel("Editors can use this connection").check();
  await button("Save").click();
  await page.getByText("Connection succeeded").waitFor();
  await page.getByText("Editors and administrators").waitFor();
  assert.deepEqual(await auditPage(page), []);
});

test("the access policy's refusal appears at the field, and says what is allowed", async () => {
  await createUser(page, "eve", "Editor");
  const editor = await newPage(browser, node);
  await editor.goto("/login");
  await logIn(editor, "eve");
  await editor.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  await openNewSink(editor, "refused", "file", { filename: `${node.directory}-outside/rows.ndjson` });
  await editor.locator('[id="/config/filename-error"]').getByText("it allows only the paths").waitFor();
  await editor.context().close();
});

test("a node without a worker says so before anything is built", LONG, async (context) => {
  const alone = await startNode({ mode: "api" });
  context.after(() => alone.stop());
  const tab = await newPage(browser, alone);
  await completeSetup(tab, alone);
  for (const path of ["/", "/workflows", "/workflows/-new"]) {
    await tab.goto(path);
    await tab.getByText("No worker is available").waitFor();
  }
  assert.deepEqual(await auditPage(tab), []);
});
