// Checks every page, dialog and menu in both themes and widths: no axe violations, no horizontal overflow and
// no raw backticks.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { WIDE, addresses, ask, launch, looks, open, setUp, visitor } from "./browser.mjs";
import { furnish, WORKFLOWS } from "./furnish.mjs";
import { startNode } from "./node.mjs";
import { OUTSIDE, leadsTo, placesOf, routes } from "./places.mjs";

let node, browser, page, places;
before(async () => {
  node = await startNode({ workflows: WORKFLOWS });
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
  await furnish(page, node);
  const { name } = await ask(page, "GET", "/api/version");
  places = placesOf({ letter: `${name}/0` });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

async function check(page, { path, within, open: act }) {
  await page.setViewportSize(WIDE);
  assert.ok(await open(page, path), "there is no such page");
  await act?.(page);
  assert.deepEqual(await looks(page, within), []);
}

test("logged-out pages pass the accessibility checks", async () => {
  const stranger = await visitor(browser, node);
  for (const path of OUTSIDE) await check(stranger, { path });
  await stranger.context().close();
});

test("every route is covered", async () => {
  const known = [...OUTSIDE, ...places.map(({ path }) => path)];
  const unknown = routes().filter((route) => !known.some((path) => leadsTo(route, path)));
  assert.deepEqual(unknown, []);
  await open(page, "/");
  const missing = (await addresses(page)).filter((path) => !known.includes(path));
  assert.deepEqual(missing, []);
});

// Two tabs run concurrently, because a page mostly waits on its own thread.
test("every page, dialog and menu passes the accessibility checks", { concurrency: 2 }, async (context) => {
  const storageState = await page.context().storageState();
  const left = [...places];
  const look = async (page) => {
    for (let place = left.shift(); place; place = left.shift()) {
      const name = [place.path, place.within].filter(Boolean).join(" ");
      await context.test(name, () => check(page, place));
    }
  };
  const other = await visitor(browser, node, { storageState });
  await Promise.all([look(page), look(other)]);
  await other.context().close();
});

test("D19: no list page sends a request per row", async (context) => {
  const lists = ["/", "/workflows", "/sources", "/sinks", "/dead-letters", "/cluster"];
  for (const path of lists) {
    await context.test(path, async () => {
      const asked = [];
      const note = (request) => asked.push(new URL(request.url()).pathname);
      page.on("request", note);
      await open(page, path);
      page.off("request", note);
      // There are about twenty workflows, so a request that names one is a per-row request.
      const rows = asked.filter((each) => /^\/api\/(workflows|sources|sinks)\/./.test(each));
      assert.deepEqual(rows, []);
    });
  }
});
