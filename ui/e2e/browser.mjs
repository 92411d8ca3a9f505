// Browser setup and shared test helpers.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const RULES = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];

export const PASSWORD = "correct horse battery";
export const WIDE = { width: 1440, height: 900 };
export const NARROW = { width: 390, height: 844 };
export const THEMES = ["light", "dark"];

/** Every combination of theme and width. */
const LOOKS = THEMES.flatMap((theme) => [WIDE, NARROW].map((viewport) => [theme, viewport]));

/** The combinations to check next. CI checks one per page, in rotation. */
function nextLooks() {
  if (!process.env.CI) return LOOKS;
  LOOKS.push(LOOKS.shift());
  return LOOKS.slice(-1);
}

/** Debian's Chromium, unless `CHROMIUM` is set. */
export const CHROMIUM = {
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"],
};

export function launch() {
  return chromium.launch(CHROMIUM);
}

/** Opens a logged-out browser context, or one with the session in `storageState`. */
export async function visitor(browser, node, { viewport = WIDE, colorScheme = "light", storageState } = {}) {
  const context = await browser.newContext({
    baseURL: node.url,
    viewport,
    colorScheme,
    ...(storageState === undefined ? {} : { storageState }),
    reducedMotion: "reduce",
    locale: "en-US",
  });
  const page = await context.newPage();
  page.setDefaultTimeout(10_000);
  return page;
}

/** Creates the first administrator through the setup link. */
export async function setUp(page, node) {
  await page.goto(`/setup#${node.token}`);
  await page.getByLabel("Password", { exact: false }).first().fill(PASSWORD);
  await page.getByRole("button", { name: "Create administrator" }).click();
  await page.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
}

/** Submits the login form. */
export async function logIn(page, name, password = PASSWORD) {
  await page.getByLabel("Username").fill(name);
  await page.locator('input[name="password"]').fill(password);
  await page.getByRole("button", { name: "Log in" }).click();
}

/** Sends an API request as the logged-in user. */
export async function ask(page, method, path, body) {
  return page.evaluate(
    async ([method, path, body]) => {
      const me = await (await fetch("/api/me")).json();
      const headers = { "Content-Type": "application/json", "X-CSRF-Token": me.csrf_token };
      if (path.startsWith("/api/settings/")) headers["If-Match"] = '"0"';
      const init = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
      const answer = await fetch(path, init);
      const text = await answer.text();
      if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${text}`);
      return text === "" ? undefined : JSON.parse(text);
    },
    [method, path, body],
  );
}

/** Creates a user. */
export function addPerson(page, username, role) {
  return ask(page, "POST", "/api/users", { username, password: PASSWORD, role, full_name: "", email: "" });
}

/** Opens a page and waits for it to load. Returns whether the page exists. */
export async function open(page, path) {
  await page.goto(path);
  await settled(page);
  return (await page.locator("h1").count()) > 0;
}

/** Waits until nothing is loading. */
export async function settled(page) {
  await page.locator("h1, :text-is('Not Found')").first().waitFor();
  await page.waitForFunction(() => !document.querySelector("[aria-busy=true]"));
  await page.waitForTimeout(250);
}

/** The navigation's paths, plus those it does not list. */
export async function addresses(page) {
  const links = page.getByRole("navigation").getByRole("link");
  const found = await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")));
  return [...found, "/profile"];
}

/** Returns axe violations, one per line, optionally only `within` a selector. */
export async function faults(page, within) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(AXE);
  const found = await page.evaluate(
    ([rules, within]) => window.axe.run(within ?? document, { runOnly: rules, resultTypes: ["violations"] }),
    [RULES, within],
  );
  return found.violations.flatMap(({ id, nodes }) =>
    nodes.map((node) => `${id}: ${node.target.join(" ")}: ${node.failureSummary.split("\n").at(1)?.trim()}`),
  );
}

/** Runs in the page: waits for color transitions to finish, including inherited ones. */
export async function still() {
  for (let calm = 0; calm < 3;) {
    await new Promise(window.requestAnimationFrame);
    const changes = document.getAnimations().some((each) => each instanceof window.CSSTransition);
    calm = changes ? 0 : calm + 1;
  }
}

/** Runs in the page: finds text with unrendered backticks. */
function quotes() {
  const texts = document.createTreeWalker(document.body, window.NodeFilter.SHOW_TEXT);
  const found = [];
  while (texts.nextNode()) {
    const { data, parentElement } = texts.currentNode;
    const isCode = parentElement.closest("code, pre, script, style, textarea, .cm-editor, [role=log]");
    if (data.includes("`") && !isCode) found.push(`backticks: ${data}`);
  }
  return found;
}

/**
 * Checks the open page in both themes and widths for axe violations, overflow and unrendered backticks. Pass
 * `within` to check only a dialog or menu.
 */
export async function looks(page, within) {
  const wrong = await page.evaluate(quotes);
  for (const [colorScheme, viewport] of nextLooks()) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-mantine-color-scheme=${colorScheme}]`).waitFor();
    await page.evaluate(still);
    const found = await faults(page, within);
    const wide = await overflow(page);
    if (wide > 0) found.push(`${wide} px wider than the window`);
    wrong.push(...found.map((fault) => `${colorScheme} ${viewport.width}: ${fault}`));
  }
  return wrong;
}

/** The page's horizontal overflow in pixels. */
export function overflow(page) {
  return page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
}
