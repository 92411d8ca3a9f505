// What the UI says about messages must match the target's contents, across versions and restarts.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  auditPage,
  completeSetup,
  createUser,
  launchBrowser,
  logIn,
  newPage,
  openPage,
} from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { waitFor, waitForValue } from "./fixtures/wait.mjs";

const API = "/api/workflows/orders";

const workflow = (operator) => ({
  id: "orders",
  keep: { for: "1h" },
  nodes: [
    { id: "in", type: "source", ref_id: "hook" },
    { id: "paid", type: "filter", config: { vrl: `int!(.total) ${operator} 0` } },
    { id: "out", type: "sink", ref_id: "db" },
  ],
  edges: [
    { id: "in-paid", source_id: "in", target_id: "paid" },
    { id: "paid-out", source_id: "paid", target_id: "out" },
  ],
});

let node, postgres, browser, page;
before(async () => {
  [node, postgres, browser] = await Promise.all([startNode(), startPostgres(), launchBrowser()]);
  postgres.sql("CREATE TABLE orders (id text PRIMARY KEY, data jsonb CHECK ((data->>'total')::int < 100))");
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: workflow(">"),
    sources: [{ id: "hook", type: "webhook", config: { path: "orders" } }],
    sinks: [
      {
        id: "db",
        name: "Orders DB",
        type: "postgres",
        config: { connection_string: postgres.url(), table: "orders" },
      },
    ],
  });
  await apiRequest(page, "POST", `${API}/start`);
  await waitForRun(1);
});
after(() => Promise.all([browser?.close(), node?.stop(), postgres?.stop()]));

/** Only a live run has step counters; the state alone may be the last report of a killed node. */
const waitForRun = (version) =>
  waitFor(`version ${version} to run`, async () => {
    const status = await (await page.request.get(`${API}/status`)).json();
    return status.state === "running" && status.version === version && status.nodes;
  });

const post = (name, total) => postWebhook(node, "orders", [JSON.stringify({ name, total })]);
const settle = () => waitForStatus(page, "orders", (status) => status.buffered === 0);
const control = (action, body) => apiRequest(page, "POST", `${API}/sinks/db/${action}`, body);
const rows = () => page.getByRole("region", { name: "Messages", exact: true }).locator("tbody tr");

async function pause() {
  await settle();
  await control("pause");
  await waitForStatus(page, "orders", (status) => status.sinks[0].paused);
}

async function publish(document) {
  const { etag } = await apiRequest(page, "GET", API);
  const { csrf_token } = await apiRequest(page, "GET", "/api/me");
  const headers = { "X-CSRF-Token": csrf_token, "If-Match": etag };
  const response = await page.request.put(API, { headers, data: { ...document, active: true } });
  assert.equal(response.status(), 200, await response.text());
}

/** Checks the listed outcomes by message name, and that the target has exactly the delivered ones. */
async function expectOutcomes(expected) {
  const shown = async () => {
    const all = await rows().evaluateAll((found) =>
      found.map((row) => [
        /"name":"(\w+)"/.exec(row.textContent)[1],
        row.querySelector("[data-delivery]")?.dataset.delivery,
      ]),
    );
    return all.sort().join(" ");
  };
  await waitForValue(shown, Object.entries(expected).sort().join(" "));

  const delivered = Object.keys(expected).filter((name) => expected[name] === "delivered");
  assert.deepEqual(postgres.sql("SELECT data->>'name' FROM orders").split("\n").sort(), delivered.sort());
}

test("every outcome matches the target after a new version and a crash", async () => {
  await post("rejected", 500);
  await post("discarded", 600);
  await post("written", 5);
  await post("free", 0);
  await post("broken", "five");
  await post("excessive", 700);
  await settle();

  const { data: deadLetters } = await apiRequest(page, "GET", `${API}/dead-letters`);
  const [rejected, discarded] = deadLetters.filter(({ origin }) => origin.at === "sink");
  const message = { payload: JSON.stringify({ name: "corrected", total: 50 }) };
  await apiRequest(page, "POST", `${API}/dead-letters/${rejected.node}/${rejected.seq}/replay`, { message });
  await apiRequest(page, "POST", `${API}/dead-letters/discard`, {
    node: discarded.node,
    seqs: [discarded.seq],
  });

  await pause();
  await post("unwanted", 6);
  await control("skip", { until: (await apiRequest(page, "GET", `${API}/status`)).next });
  await control("resume");
  await settle();

  await publish(workflow(">="));
  await waitForRun(2);
  await post("gift", 0);
  await pause();
  await post("waiting", 7);

  const expected = {
    written: "delivered",
    free: "filtered",
    gift: "delivered",
    broken: "dead_lettered",
    excessive: "dead_lettered",
    discarded: "dead_lettered",
    rejected: "replayed",
    corrected: "delivered",
    unwanted: "skipped",
    waiting: "pending",
  };
  await openPage(page, "/workflows/orders?tab=messages");
  await expectOutcomes(expected);

  await node.killAndRestart();
  await waitForRun(2);
  await openPage(page, "/workflows/orders?tab=messages");
  await expectOutcomes(expected);
  assert.deepEqual(await auditPage(page), []);

  await control("resume");
  await expectOutcomes({ ...expected, waiting: "delivered" });
});

test("a message is explained by the version that handled it", async () => {
  const panel = page.getByTestId("panel");
  for (const [name, explanation] of [
    ["free", "Filtered out by paid"],
    ["excessive", "violates check constraint"],
  ]) {
    await openPage(page, `/workflows/orders?tab=messages&contains=${name}`);
    await rows().getByRole("button").click();
    await panel.getByText(explanation).first().waitFor();
    await panel.getByText("Trace through v1").waitFor();
  }
  assert.deepEqual(await auditPage(page), []);
});

test("counters state their period, and a connection test is not listed as a change", async () => {
  await apiRequest(page, "POST", "/api/sinks/db/test");
  await openPage(page, "/workflows/orders");
  await page
    .getByText(/^Delivered since \d/)
    .first()
    .waitFor({ state: "attached" });

  const timeline = page.getByTestId("timeline");
  await timeline.getByText("admin paused sink Orders DB in orders").first().waitFor();
  assert.equal(await timeline.locator("[data-kind=connection_changed]").count(), 0);
});

test("a Viewer sees no button that writes", async () => {
  await createUser(page, "vera", "Viewer");
  const viewer = await newPage(browser, node);
  await viewer.goto("/login");
  await logIn(viewer, "vera");
  await viewer.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();

  const name =
    /^(Edit|Send|Stop|Start|Save|Test|Delete|New|Create|Add|Import|Replay|Discard|Roll back|Publish)\b/;
  for (const path of [
    "/workflows",
    "/workflows/orders",
    "/sinks",
    "/sources/hook",
    "/dead-letters?workflow=orders",
  ]) {
    await openPage(viewer, path);
    assert.deepEqual(await viewer.getByRole("button", { name }).allInnerTexts(), [], path);
  }
});
