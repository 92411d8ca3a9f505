// Dead letters: grouping by cause, editing, single and bulk replay, and discarding.
import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import { addPerson, ask, launch, logIn, open, setUp, settled, visitor } from "./browser.mjs";
import { fleet, payment, refusingService } from "./fleet.mjs";
import { post, until } from "./furnish.mjs";
import { startNode } from "./node.mjs";
import { person } from "./person.mjs";

const MISSING = 422;
const WRONG_CURRENCY = 409;

let node, browser, page, service;
before(async () => {
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
  service = await refusingService();
  const [payments] = fleet({ refusing: service.url, leaving: service.url });
  await ask(page, "POST", "/api/workflows/import", payments);
  await ask(page, "POST", "/api/workflows/payments/start");
  await until(page, "payments", (status) => status.state === "running");
});
afterEach(() => {
  service.strict = true;
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

/** Sends `count` payments that are rejected for a missing total, and returns their bodies. */
async function refuse(count) {
  const before = (await ask(page, "GET", "/api/workflows/payments/status")).dead_letters ?? 0;
  const bodies = Array.from({ length: count }, (_, at) => payment(2 * at + 1));
  await post(node, "payments", bodies);
  await until(page, "payments", (status) => status.dead_letters === before + count);
  return bodies;
}

/** Waits until the service has accepted `count` payments in total, and returns the last one. */
async function taken(count) {
  const end = Date.now() + 60_000;
  while (service.taken.length < count) {
    assert.ok(Date.now() < end, `${service.taken.length} of ${count} payments were taken`);
    await page.waitForTimeout(50);
  }
  return service.taken.at(-1);
}

const cause = (status) => page.getByRole("link", { name: new RegExp(`returned ${status}`) });
const navigation = () => page.getByRole("navigation").getByRole("link", { name: "Dead letters" });

test("D13: edits and replays a dead letter in five interactions, changing only the edited bytes", async () => {
  const [body] = await refuse(1);
  await open(page, "/");
  const by = person(page);
  await by.click(navigation());
  await by.click(cause(MISSING));
  await by.click(page.getByRole("link", { name: /^Dead letter .+\/\d+/ }));
  // The editor has focus, with the cursor at the start.
  await page.locator(".cm-focused").waitFor();
  await page.keyboard.press("ArrowRight");
  await by.type('"total":12.50,');
  await page.getByText("✓ Valid JSON").waitFor();
  await by.click(page.getByRole("button", { name: "Replay with changes" }));
  await page.getByText("queued for replay").waitFor();
  assert.ok(by.count() <= 5, `${by.count()} interactions`);
  assert.equal(await taken(1), body.replace("{", '{"total":12.50,'));
  await until(page, "payments", (status) => status.dead_letters === 0);
});

test("a replay that fails again shows the previous attempt and its edits", async () => {
  // An older open dead letter keeps the log from trimming the replayed one.
  await refuse(2);
  const letters = page.getByRole("link", { name: /^Dead letter .+\/\d+/ });
  await open(page, "/dead-letters?workflow=payments");
  await letters.last().click();
  await page.locator(".cm-focused").waitFor();
  await page.keyboard.press("ArrowRight");
  await page.keyboard.type('"total":-1,');
  await page.getByRole("button", { name: "Replay with changes" }).click();
  await page.getByText("queued for replay").waitFor();
  await until(page, "payments", (status) => status.dead_letters === 2);
  await open(page, "/dead-letters?workflow=payments");
  await page.getByText("failed again", { exact: true }).waitFor();
  await letters.last().click();
  const earlier = page.getByRole("region", { name: "Previous attempts" });
  await earlier.getByText(/returned \d{3}/).waitFor();
  await earlier.getByText('"total": -1,').waitFor();
});

test("replays a whole cause in four interactions and reports the result", async () => {
  await refuse(30);
  service.strict = false;
  const before = service.taken.length;
  await open(page, "/");
  const by = person(page);
  await by.click(navigation());
  await by.click(page.getByRole("button", { name: new RegExp(`^Replay: .*${MISSING}`) }));
  await by.click(page.getByRole("dialog").getByRole("button", { name: "Replay", exact: true }));
  await page
    .getByText(/Replay of dead letters in payments completed/)
    .first()
    .waitFor();
  assert.ok(by.count() <= 4, `${by.count()} interactions`);
  await taken(before + 30);
});

test("D16: a job survives a reload, and reports its progress when canceled", async () => {
  await refuse(20);
  await open(page, "/dead-letters?workflow=payments");
  await page.getByRole("button", { name: /^Replay all \d+ matching/ }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Rate limit").selectOption("1");
  await dialog.getByRole("button", { name: "Replay", exact: true }).click();
  await page.getByText("Replaying dead letters in payments").waitFor();
  await page.reload();
  await settled(page);
  await page.getByText("Replaying dead letters in payments").waitFor();
  await page.getByRole("button", { name: "Cancel replay for payments" }).click();
  await page.getByText(/was canceled/).waitFor();
  await page
    .getByText(/\d+ replayed.*not processed/)
    .first()
    .waitFor();
});

test("D16: discarding all matches requires typing the workflow's name", async () => {
  await open(page, "/dead-letters?workflow=payments");
  await page.getByRole("button", { name: /^Discard all \d+ matching/ }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("never delivered").waitFor();
  const submit = dialog.getByRole("button", { name: "Discard", exact: true });
  await submit.click();
  await dialog.getByText("The name does not match.").waitFor();
  await dialog.getByLabel("Type payments to confirm").fill("payments");
  await submit.click();
  await until(page, "payments", (status) => status.dead_letters === 0);
  await page.getByText("No open dead letters").waitFor();
});

test("D14: a large message is shown and edited in chunks", async () => {
  const filling = "x".repeat(325_000);
  const body = `{"currency":"XXX","filling":"${filling}","total":1,"last":9007199254740993}`;
  await post(node, "payments", [body]);
  await until(page, "payments", (status) => status.dead_letters === 1);
  await open(page, "/dead-letters?workflow=payments");
  await cause(WRONG_CURRENCY).waitFor();
  await page.getByRole("link", { name: /^Dead letter .+\/\d+/ }).click();
  const editor = page.locator(".cm-content");
  await editor.waitFor();
  assert.ok((await editor.textContent()).length <= 64 * 1024);
  const next = page.getByRole("button", { name: "Next part" });
  while (await next.isEnabled()) await next.click();
  await editor.press("Control+End");
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.press("ArrowLeft");
  await page.keyboard.type("0");
  await page.getByText("✓ Valid JSON").waitFor();
  service.strict = false;
  const before = service.taken.length;
  await page.getByRole("button", { name: "Replay with changes" }).click();
  assert.equal(await taken(before + 1), body.replace("9007199254740993", "90071992547409930"));
  await until(page, "payments", (status) => status.dead_letters === 0);
});

test("a dead letter links to its trace and to the sink that rejected it", async () => {
  await refuse(1);
  await open(page, "/dead-letters?workflow=payments");
  await page
    .getByRole("link", { name: /^Dead letter .+\/\d+/ })
    .first()
    .click();
  const letter = page.getByRole("dialog");
  assert.equal(
    await letter.getByRole("link", { name: "Payments → ledger" }).getAttribute("href"),
    "/sinks/payments-ledger",
  );
  await letter.getByRole("link", { name: "Trace through workflow" }).click();
  await page.waitForURL(/\/workflows\/payments\?journey=.+/);
  const journey = page.getByTestId("journey");
  await journey.locator('[data-sink="payments-ledger"][data-delivery="dead"]').waitFor();
});

test("a Viewer sees the cause and the required role, but not the payload", async () => {
  await refuse(1);
  await addPerson(page, "vera", "Viewer");
  const viewer = await visitor(browser, node);
  await viewer.goto("/dead-letters?workflow=payments");
  await logIn(viewer, "vera");
  // The previous test left one too.
  await viewer
    .getByRole("link", { name: /^Dead letter .+\/\d+/ })
    .first()
    .click();
  await viewer.getByText("Only Editors can view message contents.").waitFor();
  await viewer.keyboard.press("Escape");
  const replay = viewer.getByRole("button", { name: /^Replay all/ });
  await replay.hover();
  await viewer.getByText("Requires the Editor role").waitFor();
  await viewer.context().close();
});
