// Every page and all that opens on one, light and dark, wide and narrow: nothing that axe finds, nothing wider than the
// window, no code in backticks.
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

test("pages of those who are not logged in", async () => {
  const stranger = await visitor(browser, node);
  for (const path of OUTSIDE) await check(stranger, { path });
  await stranger.context().close();
});

test("no page is left out", async () => {
  const known = [...OUTSIDE, ...places.map(({ path }) => path)];
  const unknown = routes().filter((route) => !known.some((path) => leadsTo(route, path)));
  assert.deepEqual(unknown, []);
  await open(page, "/");
  const missing = (await addresses(page)).filter((path) => !known.includes(path));
  assert.deepEqual(missing, []);
});

// Two look at a time: a page mostly waits for its own thread.
test("every page, and all that opens on one", { concurrency: 2 }, async (context) => {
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

test("D19: no page asks once for each of its rows", async (context) => {
  const lists = ["/", "/workflows", "/sources", "/sinks", "/dead-letters", "/cluster"];
  for (const path of lists) {
    await context.test(path, async () => {
      const asked = [];
      const note = (request) => asked.push(new URL(request.url()).pathname);
      page.on("request", note);
      await open(page, path);
      page.off("request", note);
      // Some twenty workflows are there: an address that names one of them is asked for a row.
      const rows = asked.filter((each) => /^\/api\/(workflows|sources|sinks)\/./.test(each));
      assert.deepEqual(rows, []);
    });
  }
});
