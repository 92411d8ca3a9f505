// Checks pages, dialogs and menus: no axe violations, no horizontal overflow and no raw backticks.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  DESKTOP,
  navigationPaths,
  apiRequest,
  launchBrowser,
  auditPage,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { seed, WORKFLOWS } from "./fixtures/seed-data.mjs";
import { startNode } from "./fixtures/node.mjs";
import { PUBLIC_PAGES, matchesRoute, listPages, routes } from "./pages.mjs";

let node, browser, page, pages;
before(async () => {
  node = await startNode({ workflows: WORKFLOWS });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await seed(page, node, { rateMax: 1 });
  const { name } = await apiRequest(page, "GET", "/api/version");
  pages = listPages({ deadLetter: `${name}/0` });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

async function check(page, { path, within, open: action }) {
  await page.setViewportSize(DESKTOP);
  assert.ok(await openPage(page, path), "page not found");
  await action?.(page);
  assert.deepEqual(await auditPage(page, within), []);
}

test("logged-out pages pass the accessibility checks", async () => {
  const anonymous = await newPage(browser, node);
  for (const path of PUBLIC_PAGES) await check(anonymous, { path });
  await anonymous.context().close();
});

test("every route is covered", async () => {
  const covered = [...PUBLIC_PAGES, ...pages.map(({ path }) => path)];
  const uncovered = routes().filter((route) => !covered.some((path) => matchesRoute(route, path)));
  assert.deepEqual(uncovered, []);
  await openPage(page, "/");
  const missing = (await navigationPaths(page)).filter((path) => !covered.includes(path));
  assert.deepEqual(missing, []);
});

/** All entries in `make test-long`, and otherwise the first one of each route. */
function selectedPages() {
  if (process.env.HERMOD_TEST_LONG) return pages;
  const firstEntries = routes().map((route) => pages.find(({ path }) => matchesRoute(route, path)));
  return pages.filter((entry) => firstEntries.includes(entry));
}

test("pages, dialogs and menus pass the accessibility checks", async (context) => {
  for (const entry of selectedPages()) {
    const name = [entry.path, entry.within].filter(Boolean).join(" ");
    await context.test(name, () => check(page, entry));
  }
});

test("D19: no list page sends a request per row", async (context) => {
  const lists = ["/", "/workflows", "/sources", "/sinks", "/dead-letters", "/cluster"];
  for (const path of lists) {
    await context.test(path, async () => {
      const requested = [];
      const record = (request) => requested.push(new URL(request.url()).pathname);
      page.on("request", record);
      await openPage(page, path);
      page.off("request", record);
      // There are about twenty workflows, so a request that names one is a per-row request.
      const rows = requested.filter((path) => /^\/api\/(workflows|sources|sinks)\/./.test(path));
      assert.deepEqual(rows, []);
    });
  }
});
