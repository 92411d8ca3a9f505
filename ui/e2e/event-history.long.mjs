// Checks that the dashboard's event history matches what the incident scenario recorded.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  apiRequest,
  launchBrowser,
  logIn,
  auditPage,
  openPage,
  waitForIdle,
  newPage,
} from "./fixtures/browser.mjs";
import { startCluster } from "./fixtures/cluster.mjs";
import { sinkName, runIncidentScenario } from "./fixtures/incident-scenario.mjs";
import { waitForValue } from "./fixtures/wait.mjs";

/** User actions and node starts, which the timeline also lists. */
const ROUTINE_EVENTS = /^(workflow_(published|switched_on)|administered|node_started)$/;

let cluster, browser, page, recorded;
before(async () => {
  cluster = await startCluster();
  browser = await launchBrowser();
  const scenarioPage = await newPage(browser, cluster.nodes[0]);
  await scenarioPage.goto("/login");
  await logIn(scenarioPage, "admin");
  await scenarioPage.getByText("3 of 3 nodes").waitFor();
  recorded = await runIncidentScenario(scenarioPage, cluster);
  await scenarioPage.context().close();
  page = await newPage(browser, recorded.node);
  await page.goto("/login");
  await logIn(page, "admin");
  await page.getByTestId("timeline").getByRole("listitem").first().waitFor();
  await waitForIdle(page);
});
after(async () => {
  await browser?.close();
  await cluster?.stop();
});

const rows = (kind) => page.getByTestId("timeline").locator(`li[data-kind="${kind}"]`);
const inspectButton = (kind) => rows(kind).getByRole("button", { name: /^Inspect/ });
const expand = (kind) =>
  rows(kind)
    .locator("summary")
    .click()
    .then(() => rows(kind).locator("[data-over]").waitFor());

/** An event's start time, as shown on the page. */
async function startTime(kind) {
  const label = await inspectButton(kind).getAttribute("aria-label");
  const [, date, clock, zone] = /(\S+) (\S+) (\S+)$/.exec(label);
  return Date.parse(`${date}T${clock}${zone.replace("−", "-")}`);
}

/** An event's end time, as shown on the page: on its start date, or past midnight. */
async function endTime(kind) {
  const [shown] = /\d\d:\d\d:\d\d$/.exec(await rows(kind).locator("[data-over]").innerText());
  const from = await startTime(kind);
  const end = new Date(from);
  end.setHours(...shown.split(":"));
  return end.getTime() < from ? end.getTime() + 86_400_000 : end.getTime();
}

/** The page shows whole seconds and may be off by two. */
function assertCloseTo(shown, expected, what) {
  const errorMs = shown + 500 - expected;
  assert.ok(Math.abs(errorMs) <= 2_500, `${what} is ${errorMs} ms off the recorded time`);
}

test("the timeline lists the outage, restart, node loss and failover once each", async () => {
  const all = page.getByTestId("timeline").getByRole("listitem");
  const kinds = await all.evaluateAll((found) => found.map((item) => item.dataset.kind));
  const incidents = kinds.filter((kind) => !ROUTINE_EVENTS.test(kind)).sort();
  assert.deepEqual(incidents, ["alert", "node_away", "sink_away", "workflow_taken_over"]);
});

test("the outage event shows the sink, start time and peak backlog", async () => {
  const { workflow, backlog, fromMs } = recorded.outage;
  assert.ok((await rows("sink_away").boundingBox()).height < 40, "an entry starts as one line");
  await expand("sink_away");
  const shown = await rows("sink_away").innerText();
  assert.match(shown, new RegExp(`Sink “${sinkName(workflow)}” in ${workflow} failing for \\d+ s\\. \\S`));
  assert.match(shown, new RegExp(`Peak backlog: ${backlog} messages\\.`));
  assert.match(shown, /Resolved at/);
  assertCloseTo(await startTime("sink_away"), fromMs, "the outage");
});

test("the restart event shows the node and its recovery", async () => {
  const { node, untilMs } = recorded.restart;
  await expand("node_away");
  const shown = await rows("node_away").innerText();
  assert.match(shown, new RegExp(`Node ${node} down for (\\d+ s|less than 1 s): killed`));
  assert.match(shown, /Back online at/);
  assertCloseTo(await endTime("node_away"), untilMs, "the restart");
});

test("the failover event names the workflow and both nodes, and the lost node is shown first", async () => {
  const { workflow, from, to, fromMs, untilMs, startedMs, lastHeartbeatMs } = recorded.failover;
  await rows("workflow_taken_over").getByText(`${workflow} failed over from ${from} to ${to}`).waitFor();
  assert.ok(fromMs <= startedMs && startedMs <= untilMs, JSON.stringify(recorded.failover));
  assertCloseTo(await startTime("workflow_taken_over"), startedMs, "the failover");
  assert.match(
    await rows("alert").innerText(),
    new RegExp(`\\(ongoing\\): node ${from} has stopped sending heartbeats`),
  );
  assertCloseTo(await startTime("alert"), lastHeartbeatMs, "the node failure");
  await page.getByTestId("quorum").getByText(`${from} is unreachable. 2 of 3 nodes`).waitFor();
  await page.getByText(`Events from ${from} are missing`).waitFor();
});

test("every message is ingested, delivered once and counted", async () => {
  for (const [id, sent] of Object.entries(recorded.sent))
    assert.deepEqual(
      recorded.received[id],
      Array.from({ length: sent }, (_, index) => index + 1),
      id,
    );
  await page.locator('[data-number="Backlog"]').getByText("0", { exact: true }).waitFor();
  const { workflow, backlog } = recorded.outage;
  const fromMs = Date.now() - 3_600_000;
  const { whole } = await apiRequest(page, "GET", `/api/history?workflow=${workflow}&from_ms=${fromMs}`);
  const sum = (series) => series.reduce((all, item) => all + (item ?? 0), 0);
  const counted = [sum(whole.taken), sum(whole.delivered), Math.max(...whole.waiting)];
  assert.deepEqual(counted, [recorded.sent[workflow], recorded.sent[workflow], backlog]);
});

test("outage and crash times are accurate to the second", async () => {
  assertCloseTo(await endTime("sink_away"), recorded.outage.untilMs, "the end of the outage");
  assertCloseTo(await startTime("node_away"), recorded.restart.fromMs, "the crash");
});

test("each event links to the logs and messages of its minute", async () => {
  const moment = page.getByTestId("moment");
  const links = {
    node_away: undefined,
    alert: undefined,
    workflow_taken_over: recorded.failover.workflow,
    sink_away: recorded.outage.workflow,
  };
  for (const [kind, workflow] of Object.entries(links)) {
    await inspectButton(kind).click();
    await moment.getByRole("link", { name: "View logs for this minute" }).waitFor();
    const messages = moment.getByRole("link", { name: /^View messages in/ });
    await waitForValue(
      async () => (await messages.allInnerTexts()).join(),
      workflow ? `View messages in ${workflow} for this minute` : "",
    );
  }
  assert.deepEqual(await auditPage(page), []);
  await moment.getByRole("link", { name: /^View messages in/ }).click();
  // The messages were delivered and this workflow has no retention, which the page explains.
  await page.getByText("Delivered messages are not retained").waitFor();
  await page.goBack();
  await moment.getByRole("link", { name: "View logs for this minute" }).click();
  await page.getByRole("log").getByText(recorded.outage.workflow).first().waitFor();
});

test("all workflows are healthy afterward, including idle ones on other nodes", async () => {
  await openPage(page, "/");
  await waitForValue(() => page.getByTestId("summary").innerText(), "All 3 workflows are healthy.");
  await page.getByTestId("sentence").getByText("0 pending").waitFor();
});
