// Checks that the dashboard's event history matches what `night.mjs` recorded.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { ask, launch, logIn, looks, open, settled, visitor } from "./browser.mjs";
import { startCluster } from "./cluster.mjs";
import { nameOf, night } from "./night.mjs";

/** User actions and node starts, which the timeline also lists. */
const BY_DAY = /^(workflow_(published|switched_on)|administered|node_started)$/;

let cluster, browser, page, book;
before(async () => {
  cluster = await startCluster();
  browser = await launch();
  const evening = await visitor(browser, cluster.nodes[0]);
  await evening.goto("/login");
  await logIn(evening, "admin");
  await evening.getByText("3 of 3 nodes").waitFor();
  book = await night(evening, cluster);
  await evening.context().close();
  page = await visitor(browser, book.node);
  await page.goto("/login");
  await logIn(page, "admin");
  await page.getByTestId("timeline").getByRole("listitem").first().waitFor();
  await settled(page);
});
after(async () => {
  await browser?.close();
  await cluster?.stop();
});

const rows = (kind) => page.getByTestId("timeline").locator(`li[data-kind="${kind}"]`);
const lookAt = (kind) => rows(kind).getByRole("button", { name: /^Inspect/ });

/** An event's start time, as shown on the page. */
async function begun(kind) {
  const label = await lookAt(kind).getAttribute("aria-label");
  const [, date, clock, zone] = /(\S+) (\S+) (\S+)$/.exec(label);
  return Date.parse(`${date}T${clock}${zone.replace("−", "-")}`);
}

/** An event's end time, as shown on the page: on its start date, or past midnight. */
async function ended(kind) {
  const [said] = /\d\d:\d\d:\d\d$/.exec(await rows(kind).locator("[data-over]").innerText());
  const from = await begun(kind);
  const until = new Date(from);
  until.setHours(...said.split(":"));
  return until.getTime() < from ? until.getTime() + 86_400_000 : until.getTime();
}

/** The page shows whole seconds and may be off by two. */
function isAbout(said, written, what) {
  const beside = said + 500 - written;
  assert.ok(Math.abs(beside) <= 2_500, `${what} is ${beside} ms beside the book`);
}

test("the timeline lists the outage, restart, node loss and failover once each", async () => {
  const all = page.getByTestId("timeline").getByRole("listitem");
  const kinds = await all.evaluateAll((found) => found.map((each) => each.dataset.kind));
  const nightly = kinds.filter((kind) => !BY_DAY.test(kind)).sort();
  assert.deepEqual(nightly, ["alert", "node_away", "sink_away", "workflow_taken_over"]);
});

test("the outage event shows the sink, start time and peak backlog", async () => {
  const { workflow, waited, fromMs } = book.outage;
  const said = await rows("sink_away").innerText();
  assert.match(said, new RegExp(`Sink ${nameOf(workflow)} in ${workflow}: Unreachable for \\d+ s\\. \\S`));
  assert.match(said, new RegExp(`Peak backlog: ${waited} messages\\.`));
  assert.match(said, /Resolved at/);
  isAbout(await begun("sink_away"), fromMs, "the outage");
});

test("the restart event shows the node and its recovery", async () => {
  const { node, untilMs } = book.restart;
  const said = await rows("node_away").innerText();
  assert.match(said, new RegExp(`Node ${node} down for (\\d+ s|less than 1 s): killed`));
  assert.match(said, /Back online at/);
  isAbout(await ended("node_away"), untilMs, "the return");
});

test("the failover event names the workflow and both nodes, and the lost node is shown first", async () => {
  const { workflow, from, to, fromMs, untilMs } = book.takeover;
  await rows("workflow_taken_over").getByText(`${workflow} failed over from ${from} to ${to}`).waitFor();
  isAbout(await begun("workflow_taken_over"), untilMs, "the takeover");
  assert.match(
    await rows("alert").innerText(),
    new RegExp(`\\(ongoing\\): node ${from} has stopped sending heartbeats`),
  );
  isAbout(await begun("alert"), fromMs, "the loss");
  await page.getByTestId("quorum").getByText(`${from} is unreachable. 2 of 3 nodes`).waitFor();
  await page.getByText(`Events from ${from} are missing`).waitFor();
});

test("every message is ingested, delivered once and counted", async () => {
  for (const [id, sent] of Object.entries(book.sent))
    assert.deepEqual(
      book.taken[id],
      Array.from({ length: sent }, (_, at) => at + 1),
      id,
    );
  await page.locator('[data-number="Backlog"]').getByText("0", { exact: true }).waitFor();
  const { workflow, waited } = book.outage;
  const fromMs = Date.now() - 3_600_000;
  const { whole } = await ask(page, "GET", `/api/history?workflow=${workflow}&from_ms=${fromMs}`);
  const sum = (line) => line.reduce((all, each) => all + (each ?? 0), 0);
  const counted = [sum(whole.taken), sum(whole.delivered), Math.max(...whole.waiting)];
  assert.deepEqual(counted, [book.sent[workflow], book.sent[workflow], waited]);
});

test("outage and crash times are accurate to the second", async () => {
  isAbout(await ended("sink_away"), book.outage.untilMs, "the end of the outage");
  isAbout(await begun("node_away"), book.restart.fromMs, "the death");
});

test("each event links to the logs and messages of its minute", async () => {
  const moment = page.getByTestId("moment");
  const links = {
    node_away: undefined,
    alert: undefined,
    workflow_taken_over: book.takeover.workflow,
    sink_away: book.outage.workflow,
  };
  for (const [kind, workflow] of Object.entries(links)) {
    await lookAt(kind).click();
    await moment.getByRole("link", { name: "View logs for this minute" }).waitFor();
    const messages = moment.getByRole("link", { name: /^View messages in/ });
    assert.deepEqual(
      await messages.allInnerTexts(),
      workflow ? [`View messages in ${workflow} for this minute`] : [],
    );
  }
  assert.deepEqual(await looks(page), []);
  await moment.getByRole("link", { name: /^View messages in/ }).click();
  // The messages were delivered and this workflow has no retention, which the page explains.
  await page.getByText("Delivered messages are not retained").waitFor();
  await page.goBack();
  await moment.getByRole("link", { name: "View logs for this minute" }).click();
  await page.getByRole("log").getByText(book.outage.workflow).first().waitFor();
});

test("all workflows are healthy afterward, including idle ones on other nodes", async () => {
  await open(page, "/");
  assert.equal(await page.getByTestId("summary").innerText(), "All 3 workflows are healthy.");
  await page.getByTestId("sentence").getByText("0 pending, no data lost").waitFor();
});
