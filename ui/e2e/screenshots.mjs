// Saves screenshots of every page, dialog and menu in both themes at 1440 and 390 px: `npm run screenshots --
// DIRECTORY`. A second argument filters by path: `npm run screenshots -- DIRECTORY '^/(alerts|settings)'`.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { NARROW, THEMES, WIDE, ask, launch, open, setUp, still, visitor } from "./browser.mjs";
import { furnish, WORKFLOWS } from "./furnish.mjs";
import { startNode } from "./node.mjs";
import { OUTSIDE, placesOf } from "./places.mjs";

const [target, only = ""] = process.argv.slice(2);
if (!target) {
  console.error("which directory? `npm run screenshots -- DIRECTORY`");
  process.exit(2);
}
mkdirSync(target, { recursive: true });

const node = await startNode({ workflows: WORKFLOWS });
const browser = await launch();

async function shoot(page, { path, open: act }, name) {
  await page.setViewportSize(WIDE);
  await open(page, path);
  await act?.(page);
  // Rates take a few seconds to appear.
  await page.waitForTimeout(1_500);
  for (const colorScheme of THEMES) {
    await page.emulateMedia({ colorScheme });
    for (const viewport of [WIDE, NARROW]) {
      await page.setViewportSize(viewport);
      // On a scrolled page, the sticky header would appear mid-screenshot.
      await page.evaluate(() => window.scrollTo(0, 0));
      await page.waitForTimeout(250);
      await page.evaluate(still);
      const file = `${name}-${colorScheme}-${viewport.width}.png`;
      await page.screenshot({ path: join(target, file), fullPage: true, timeout: 60_000 });
    }
  }
}

/** A screenshot's file name: an index and the path. */
const nameOf = ({ path }, at) => `${String(at).padStart(2, "0")}${path.replaceAll(/[^A-Za-z0-9]+/g, "-")}`;

try {
  const stranger = await visitor(browser, node);
  for (const path of OUTSIDE) await shoot(stranger, { path }, path.slice(1));
  const page = await visitor(browser, node);
  await setUp(page, node);
  await furnish(page, node);
  const { name } = await ask(page, "GET", "/api/version");
  for (const [at, place] of placesOf({ letter: `${name}/0` }).entries())
    if (new RegExp(only).test(place.path)) await shoot(page, place, nameOf(place, at));
} finally {
  await browser.close();
  await node.stop();
}
