// An incident from start to finish. At each step, what the UI says must agree with the target.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  DESKTOP,
  STRICT_RULES,
  apiRequest,
  auditPage,
  completeSetup,
  launchBrowser,
  newPage,
  openPage,
  waitForIdle,
} from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { postWebhook } from "./fixtures/seed-data.mjs";
import { waitFor, waitForValue } from "./fixtures/wait.mjs";

/** The target accepts only kroner. The other table accepts anything, but nobody reads it. */
const TABLES = `
  CREATE TABLE orders (id bigint PRIMARY KEY, currency text CONSTRAINT known_currency CHECK (currency = 'NOK'));
  CREATE TABLE orders_old (id bigint PRIMARY KEY, currency text)`;

const bundle = (port) => ({
  edition: 2,
  workflow: {
    id: "orders",
    acknowledge: "durable",
    nodes: [
      { id: "in", type: "source", ref_id: "checkout" },
      { id: "out", type: "sink", ref_id: "shop" },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  },
  sources: [{ id: "checkout", type: "webhook", config: { path: "orders" } }],
  sinks: [
    {
      id: "shop",
      type: "postgres",
      config: {
        host: "127.0.0.1",
        port,
        user: "postgres",
        password: "hunter2",
        table: "orders",
        mapping: "auto",
      },
      retry: { max_retries: 1, interval: "10ms" },
    },
  ],
});

let node, browser, page, postgres;
before(async () => {
  postgres = await startPostgres();
  postgres.sql(TABLES);
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import", bundle(postgres.port));
  await apiRequest(page, "POST", "/api/workflows/orders/start");
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await postgres?.stop();
});

const button = (name, within = page) => within.getByRole("button", { name, exact: true });
const dialog = () => page.getByRole("dialog");

const send = (currency, ...ids) =>
  postWebhook(
    node,
    "orders",
    ids.map((id) => JSON.stringify({ id, currency })),
  );

const rowsOf = (table) => postgres.sql(`SELECT string_agg(id::text, ' ' ORDER BY id) FROM ${table}`);

/** Waits until the workflow's headline has one of these states and says this. Returns its text. */
async function waitForHeadline(states, pattern) {
  const headline = page.getByTestId("headline");
  let seen;
  return waitFor(
    () => `${states} and ${pattern} in the headline; last seen: ${JSON.stringify(seen)}`,
    async () => {
      seen = await headline.evaluate(({ dataset, innerText }) => ({ state: dataset.standing, innerText }));
      return states.includes(seen.state) && pattern.test(seen.innerText) && seen.innerText;
    },
  );
}

async function waitForLiveVersion(version) {
  const row = page.getByRole("table", { name: "Versions" }).getByRole("row");
  await row
    .filter({ hasText: `v${version}` })
    .getByText("live", { exact: true })
    .waitFor();
}

/** Runs axe on the page or a dialog. */
async function audit(within) {
  await waitForIdle(page);
  assert.deepEqual(await auditPage(page, within, STRICT_RULES), []);
  await page.setViewportSize(DESKTOP);
}

const HEALTHY = ["running", "idle"];

test("before the incident, the workflow is healthy and the target has every order", async () => {
  await openPage(page, "/workflows/orders");
  await waitForHeadline(HEALTHY, /no backlog/);
  await send("NOK", 1, 2);

  await waitForValue(() => rowsOf("orders"), "1 2");
  await waitForHeadline(HEALTHY, /no backlog/);
});

test("while the sink is down, the UI counts exactly the orders that the target lacks", async () => {
  await postgres.whileDown(async () => {
    await send("NOK", 3, 4);
    const text = await waitForHeadline(["retrying", "stalled"], /sink shop.*2 messages pending/s);
    assert.doesNotMatch(text, /dead.letter/);
    await audit();
  });

  await waitForHeadline(HEALTHY, /no backlog/);
  assert.equal(rowsOf("orders"), "1 2 3 4");
});

test("rejected orders are dead letters with the target's reason, and the workflow is not healthy", async () => {
  await send("NOK", 5);
  await send("EUR", 6, 7, 8);

  const text = await waitForHeadline(["degraded"], /no backlog.*3 open dead letters.*known_currency/s);
  assert.doesNotMatch(text, /no data lost/i);
  assert.equal(rowsOf("orders"), "1 2 3 4 5");
  await audit();
});

test("a wrong fix sends orders to another table, and the version history shows it", async () => {
  await openPage(page, "/workflows/orders/edit?node=out");
  await page.getByRole("textbox", { name: "Table", exact: true }).fill("orders_old");
  await audit();
  await button("Publish").click();
  await button("Publish", dialog()).click();
  await dialog().waitFor({ state: "hidden" });

  await openPage(page, "/workflows/orders?tab=versions");
  await waitForLiveVersion(2);
  const sink = page.locator('[data-part="sink/shop"]');
  await sink.locator("[data-kind=gone]").getByText('"table": "orders"').waitFor();
  await sink.locator("[data-kind=new]").getByText('"table": "orders_old"').waitFor();
  assert.doesNotMatch(await page.content(), /hunter2/);
  await audit();

  await send("NOK", 9);
  await waitForValue(() => rowsOf("orders_old"), "9");
  assert.equal(rowsOf("orders"), "1 2 3 4 5");
});

test("the rollback restores the sink, and orders reach the right table again", async () => {
  await button("Roll back to v1").click();
  assert.ok(await dialog().getByLabel("Restore sink shop").isChecked());
  await dialog().locator("[data-kind=new]").getByText('"table": "orders"').waitFor();
  await audit("[role=dialog]");
  await button("Roll back", dialog()).click();
  await page.getByText("Rolled back to v1", { exact: true }).waitFor();
  await waitForLiveVersion(3);

  await send("NOK", 10);
  await waitForValue(() => rowsOf("orders"), "1 2 3 4 5 10");
  assert.equal(rowsOf("orders_old"), "9");
  await openPage(page, "/workflows/orders");
  await waitForHeadline(["degraded"], /no backlog.*3 open dead letters/s);
});

test("after the right fix, a replay delivers the dead letters, and the workflow is healthy", async () => {
  postgres.sql(`ALTER TABLE orders DROP CONSTRAINT known_currency,
    ADD CONSTRAINT known_currency CHECK (currency IN ('NOK', 'EUR'))`);
  await page.getByRole("link", { name: "3 open dead letters" }).click();
  await page.getByRole("button", { name: /^Replay all 3 matching/ }).click();
  // Only WCAG here: its program field is a multiline combobox, which axe advises against.
  await waitForIdle(page);
  assert.deepEqual(await auditPage(page, "[role=dialog]"), []);
  await page.setViewportSize(DESKTOP);
  await button("Replay", dialog()).click();
  await page.getByText("No open dead letters").waitFor();
  await audit();

  await openPage(page, "/workflows/orders");
  await waitForValue(() => rowsOf("orders"), "1 2 3 4 5 6 7 8 10");
  assert.doesNotMatch(await waitForHeadline(HEALTHY, /no backlog/), /dead.letter/);
  await audit();
});
