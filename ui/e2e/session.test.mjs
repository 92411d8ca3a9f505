// Setup, login, logout and returning to the requested page.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { PASSWORD, launchBrowser, logIn, completeSetup, waitForIdle, newPage } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";

let node, browser, page;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const path = () => new URL(page.url()).pathname + new URL(page.url()).search;

test("redirects to setup until an administrator exists", async () => {
  await page.goto("/");
  await page.getByRole("heading", { name: "Create the first administrator" }).waitFor();
  assert.equal(path(), "/setup");
});

test("the setup link creates the first administrator and opens the dashboard", async () => {
  await completeSetup(page, node);
  assert.equal(path(), "/");
});

test("D21: no tour or prompt precedes the first page", async () => {
  await waitForIdle(page);
  assert.equal(await page.getByRole("dialog").count(), 0);
});

test("D11: unauthenticated responses contain no paths or stack traces", async () => {
  for (const url of ["/api/workflows", "/api/nothing", "/api/webhooks/nothing"]) {
    const text = await (await fetch(node.origin + url)).text();
    assert.doesNotMatch(text, /\.rs\b|panicked|backtrace|\/(home|root|tmp|var)\//, url);
  }
});

test("an empty dashboard links to workflow creation", async () => {
  await waitForIdle(page);
  const link = page.getByRole("link", { name: "Create your first workflow" });
  assert.equal(await link.getAttribute("href"), "/workflows");
});

test("the setup link works only once", async () => {
  const other = await newPage(browser, node);
  await other.goto(`/setup#${node.token}`);
  await other.getByLabel("Password", { exact: false }).first().fill(PASSWORD);
  await other.getByRole("button", { name: "Create administrator" }).click();
  await other.getByRole("alert").waitFor();
  await other.context().close();
});

test("logging in returns to the requested URL", async () => {
  await page.getByRole("button", { name: /^admin/ }).click();
  await page.getByRole("button", { name: "Log out", exact: true }).click();
  await page.getByRole("heading", { name: "Log in" }).waitFor();
  await page.goto("/people?search=adm");
  await page.getByRole("heading", { name: "Log in" }).waitFor();
  await logIn(page, "admin");
  await page.getByRole("heading", { name: "Users", level: 1 }).waitFor();
  assert.equal(path(), "/people?search=adm");
});

test("a failed login does not reveal which credential was wrong", async () => {
  const other = await newPage(browser, node);
  await other.goto("/login");
  await logIn(other, "admin", "something else entirely");
  const text = await other.getByRole("alert").textContent();
  assert.match(text, /incorrect username or password/i);
  await other.context().close();
});

test("login does not redirect to another origin", async () => {
  const other = await newPage(browser, node);
  await other.goto("/login?to=//example.org/");
  await logIn(other, "admin");
  await other.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  assert.equal(new URL(other.url()).origin, new URL(node.url).origin);
  await other.context().close();
});
