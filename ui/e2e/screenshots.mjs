// Saves screenshots of every page, dialog and menu in both themes at 1440 and 390 px: `npm run screenshots --
// DIRECTORY`. A second argument filters by path: `npm run screenshots -- DIRECTORY '^/(alerts|settings)'`.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import {
  MOBILE,
  THEMES,
  DESKTOP,
  apiRequest,
  launchBrowser,
  openPage,
  completeSetup,
  waitForTransitions,
  newPage,
} from "./fixtures/browser.mjs";
import { seed, WORKFLOWS } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { PUBLIC_PAGES, listPages } from "./pages.mjs";

const [target, only = ""] = process.argv.slice(2);
if (!target) {
  console.error("usage: npm run screenshots -- DIRECTORY [PATH_PATTERN]");
  process.exit(2);
}
mkdirSync(target, { recursive: true });

const node = await startNode({ workflows: WORKFLOWS });
const browser = await launchBrowser();

async function capture(page, { path, open: action }, name) {
  await page.setViewportSize(DESKTOP);
  await openPage(page, path);
  await action?.(page);
  // Rates take a few seconds to appear.
  await page.waitForTimeout(1_500);
  for (const colorScheme of THEMES) {
    await page.emulateMedia({ colorScheme });
    for (const viewport of [DESKTOP, MOBILE]) {
      await page.setViewportSize(viewport);
      // On a scrolled page, the sticky header would appear mid-screenshot.
      await page.evaluate(() => window.scrollTo(0, 0));
      await page.waitForTimeout(250);
      await page.evaluate(waitForTransitions);
      const file = `${name}-${colorScheme}-${viewport.width}.png`;
      await page.screenshot({ path: join(target, file), fullPage: true, timeout: 60_000 });
    }
  }
}

/** A screenshot's file name: an index and the path. */
const fileName = ({ path }, index) =>
  `${String(index).padStart(2, "0")}${path.replaceAll(/[^A-Za-z0-9]+/g, "-")}`;

try {
  const anonymous = await newPage(browser, node);
  for (const path of PUBLIC_PAGES) await capture(anonymous, { path }, path.slice(1));
  const page = await newPage(browser, node);
  await completeSetup(page, node);
  await seed(page, node);
  const { name } = await apiRequest(page, "GET", "/api/version");
  for (const [index, entry] of listPages({ deadLetter: `${name}/0` }).entries())
    if (new RegExp(only).test(entry.path)) await capture(page, entry, fileName(entry, index));
} finally {
  await browser.close();
  await node.stop();
}
