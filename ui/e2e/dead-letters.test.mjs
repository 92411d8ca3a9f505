// Dead letters: grouping by cause, editing, single and bulk replay, and discarding.
import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";
import {
  createUser,
  apiRequest,
  launchBrowser,
  logIn,
  openPage,
  completeSetup,
  waitForIdle,
  newPage,
} from "./fixtures/browser.mjs";
import { exampleWorkflows, payment } from "./fixtures/example-workflows.mjs";
import { saveManualImage } from "./fixtures/manual-image.mjs";
import { startRejectingService } from "./fixtures/mock-services.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { countingUser } from "./journeys/counting-user.mjs";
import { waitFor } from "./fixtures/wait.mjs";

const MISSING = 422;
const WRONG_CURRENCY = 409;

let node, browser, page, service;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  service = await startRejectingService();
  const [payments] = exampleWorkflows({ rejectingUrl: service.url, unavailableUrl: service.url });
  await apiRequest(page, "POST", "/api/workflows/import", payments);
  await apiRequest(page, "POST", "/api/workflows/payments/start");
  await waitForStatus(page, "payments", (status) => status.state === "running");
});
afterEach(() => {
  service.strict = true;
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

/** Sends `count` payments that are rejected for a missing total, and returns their bodies. */
async function postRejected(count) {
  const before = (await apiRequest(page, "GET", "/api/workflows/payments/status")).dead_letters ?? 0;
  const bodies = Array.from({ length: count }, (_, index) => payment(2 * index + 1));
  await postWebhook(node, "payments", bodies);
  await waitForStatus(page, "payments", (status) => status.dead_letters === before + count);
  return bodies;
}

/** Waits until the service has accepted `count` payments in total, and returns the last one. */
async function waitForAccepted(count) {
  await waitFor(`${count} accepted payments`, () => service.received.length >= count);
  return service.received.at(-1);
}

const cause = (status) => page.getByRole("link", { name: new RegExp(`returned ${status}`) });
const navigation = () => page.getByRole("navigation").getByRole("link", { name: "Dead letters" });

test("D13: edits and replays a dead letter in five interactions, changing only the edited bytes", async () => {
  const [body] = await postRejected(1);
  await openPage(page, "/");
  const user = countingUser(page);
  await user.click(navigation());
  await user.click(cause(MISSING));
  await user.click(page.getByRole("link", { name: /^Dead letter .+\/\d+/ }));
  // The editor has focus, with the cursor at the start.
  await page.locator(".cm-focused").waitFor();
  await page.keyboard.press("ArrowRight");
  await user.type('"total":12.50,');
  await page.getByText("✓ Valid JSON").waitFor();
  await saveManualImage(page, "dead-letter");
  await user.click(page.getByRole("button", { name: "Replay with changes" }));
  await page.getByText("queued for replay").waitFor();
  assert.ok(user.count() <= 5, `${user.count()} interactions`);
  assert.equal(await waitForAccepted(1), body.replace("{", '{"total":12.50,'));
  await waitForStatus(page, "payments", (status) => status.dead_letters === 0);
});

test("a replay that fails again shows the previous attempt and its edits", async () => {
  // An older open dead letter keeps the log from trimming the replayed one.
  await postRejected(2);
  const deadLetters = page.getByRole("link", { name: /^Dead letter .+\/\d+/ });
  await openPage(page, "/dead-letters?workflow=payments");
  await deadLetters.last().click();
  await page.locator(".cm-focused").waitFor();
  await page.keyboard.press("ArrowRight");
  await page.keyboard.type('"total":-1,');
  await page.getByRole("button", { name: "Replay with changes" }).click();
  await page.getByText("queued for replay").waitFor();
  await waitForStatus(page, "payments", (status) => status.dead_letters === 2);
  await openPage(page, "/dead-letters?workflow=payments");
  await page.getByText("failed again", { exact: true }).waitFor();
  await deadLetters.last().click();
  const earlier = page.getByRole("region", { name: "Previous attempts" });
  await earlier.getByText(/returned \d{3}/).waitFor();
  await earlier.getByText('"total": -1,').waitFor();
});

test("replays a whole cause in four interactions and reports the result", async () => {
  await postRejected(30);
  service.strict = false;
  const before = service.received.length;
  await openPage(page, "/");
  const user = countingUser(page);
  await user.click(navigation());
  await user.click(page.getByRole("button", { name: new RegExp(`^Replay: .*${MISSING}`) }));
  await user.click(page.getByRole("dialog").getByRole("button", { name: "Replay", exact: true }));
  await page
    .getByText(/Replay of dead letters in payments completed/)
    .first()
    .waitFor();
  assert.ok(user.count() <= 4, `${user.count()} interactions`);
  // The previous test left one more with the same cause.
  await waitForAccepted(before + 31);
});

test("D16: a job survives a reload, and reports its progress when canceled", async () => {
  // At one per second, the job outlasts the slowest reload.
  await postRejected(120);
  await openPage(page, "/dead-letters?workflow=payments");
  await page.getByRole("button", { name: /^Replay all \d+ matching/ }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Rate limit").selectOption("1");
  await dialog.getByRole("button", { name: "Replay", exact: true }).click();
  await page.getByText("Replaying dead letters in payments").waitFor();
  await page.reload();
  await waitForIdle(page);
  await page.getByText("Replaying dead letters in payments").waitFor();
  await page.getByRole("button", { name: "Cancel replay for payments" }).click();
  await page.getByText(/was canceled/).waitFor();
  await page
    .getByText(/\d+ replayed.*not processed/)
    .first()
    .waitFor();
});

test("D16: discarding all matches requires typing the workflow's name", async () => {
  await openPage(page, "/dead-letters?workflow=payments");
  await page.getByRole("button", { name: /^Discard all \d+ matching/ }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("never delivered").waitFor();
  const submit = dialog.getByRole("button", { name: "Discard", exact: true });
  await submit.click();
  await dialog.getByText("The name does not match.").waitFor();
  await dialog.getByLabel("Type payments to confirm").fill("payments");
  await submit.click();
  await waitForStatus(page, "payments", (status) => status.dead_letters === 0);
  await page.getByText("No open dead letters").waitFor();
});

test("D14: a large message is shown and edited in chunks", async () => {
  const padding = "x".repeat(325_000);
  const body = `{"currency":"XXX","padding":"${padding}","total":1,"last":9007199254740993}`;
  await postWebhook(node, "payments", [body]);
  await waitForStatus(page, "payments", (status) => status.dead_letters === 1);
  await openPage(page, "/dead-letters?workflow=payments");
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
  const before = service.received.length;
  await page.getByRole("button", { name: "Replay with changes" }).click();
  assert.equal(await waitForAccepted(before + 1), body.replace("9007199254740993", "90071992547409930"));
  await waitForStatus(page, "payments", (status) => status.dead_letters === 0);
});

test("a dead letter links to its trace and to the sink that rejected it", async () => {
  await postRejected(1);
  await openPage(page, "/dead-letters?workflow=payments");
  await page
    .getByRole("link", { name: /^Dead letter .+\/\d+/ })
    .first()
    .click();
  const deadLetter = page.getByRole("dialog");
  assert.equal(
    await deadLetter.getByRole("link", { name: "Payments → ledger" }).getAttribute("href"),
    "/sinks/payments-ledger",
  );
  await deadLetter.getByRole("link", { name: "Trace through workflow" }).click();
  await page.waitForURL(/\/workflows\/payments\?journey=.+/);
  const trace = page.getByTestId("journey");
  await trace.locator('[data-sink="payments-ledger"][data-delivery="dead_lettered"]').waitFor();
});

test("a Viewer sees the cause and the required role, but not the payload", async () => {
  await postRejected(1);
  await createUser(page, "vera", "Viewer");
  const viewer = await newPage(browser, node);
  await viewer.goto("/dead-letters?workflow=payments");
  await logIn(viewer, "vera");
  // The previous test left one too.
  await viewer
    .getByRole("link", { name: /^Dead letter .+\/\d+/ })
    .first()
    .click();
  await viewer.getByText("Only Editors can view message contents.").waitFor();
  await viewer.keyboard.press("Escape");
  await viewer.getByRole("dialog").waitFor({ state: "detached" });
  assert.equal(await viewer.getByRole("button", { name: /^Replay/ }).count(), 0);
  await viewer.context().close();
});
