// Charts, icons, colors, names and the palette, and how much each page downloads.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import {
  apiRequest,
  axeViolations,
  completeSetup,
  launchBrowser,
  newPage,
  openPage,
} from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { seed, WORKFLOWS } from "./fixtures/seed-data.mjs";
import { TIMEOUT_MS, waitFor, waitForValue } from "./fixtures/wait.mjs";
import { listPages, PUBLIC_PAGES } from "./pages.mjs";

const FIRST_LOAD_BYTES_MAX = 400_000;

/** A list's filters and dialogs load the same code as the list. */
const LIST_VARIANT = /^\/(workflows|sinks|people|settings)\?/;

/** The editor's and the live view's panels are the largest pages. `make test-long` checks all others. */
const LARGEST_PAGES = /^\/$|\?(node=price|node=to-desk|journey=)/;

const DATABASE = { host: "127.0.0.1", user: "shop", password: "secret", dbname: "shop" };
const DATABASE_COPY = {
  workflow: {
    id: "copy",
    nodes: [
      { id: "in", type: "source", ref_id: "shop" },
      { id: "out", type: "sink", ref_id: "replica" },
    ],
    edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
  },
  sources: [
    { id: "shop", type: "postgres_cdc", config: { ...DATABASE, port: 9, tables: ["public.orders"] } },
  ],
  sinks: [{ id: "replica", type: "postgres", config: { ...DATABASE, port: 9, table: "{table}" } }],
};

let node, browser, page;
before(async () => {
  node = await startNode({ workflows: WORKFLOWS });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  await seed(page, node, { rateMax: 1 });
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

const assetBytes = new Map();

/** The gzipped size of a response's body. */
async function gzippedBytes(request) {
  const url = request.url();
  if (assetBytes.has(url)) return assetBytes.get(url);

  const response = await request.response();
  const bytes = gzipSync(await response.body(), { level: 9 }).length;
  if (url.includes("/assets/")) assetBytes.set(url, bytes);
  return bytes;
}

/** Opens a page, and returns the gzipped size of its assets and API responses, cached or not. */
async function firstLoadBytes(path) {
  // A new tab has no requests left from the previous page.
  const tab = await page.context().newPage();
  tab.setDefaultTimeout(TIMEOUT_MS);
  const requests = new Map();
  tab.on("requestfinished", (request) => {
    // Polls count once, and the browser fetches the tab's icon outside of the page.
    if (!request.url().endsWith("/favicon.svg")) requests.set(request.url().replace(/_ms=\d+/g, ""), request);
  });
  await openPage(tab, path);

  let total = 0;
  for (const request of requests.values()) total += await gzippedBytes(request);
  await tab.close();
  return total;
}

test("the first load of a page, tab or panel is under 400 kB with gzip", async (context) => {
  const { name } = await apiRequest(page, "GET", "/api/version");
  const listed = listPages({ deadLetter: `${name}/0` })
    .map(({ path }) => path)
    .filter((path) => !LIST_VARIANT.test(path))
    .filter((path) => process.env.HERMOD_TEST_LONG || LARGEST_PAGES.test(path));
  // Of all connectors, these have the largest forms.
  const databases = ["in", "out"].map((step) => `/workflows/copy/edit?node=${step}`);
  await apiRequest(page, "POST", "/api/workflows/import", DATABASE_COPY);
  const paths = new Set([...PUBLIC_PAGES, ...listed, ...databases]);
  await page.goto("about:blank");
  const tooLarge = [];
  for (const path of paths) {
    const bytes = await firstLoadBytes(path);
    context.diagnostic(`${path}: ${bytes} bytes`);
    if (bytes >= FIRST_LOAD_BYTES_MAX) tooLarge.push(`${path}: ${bytes} bytes`);
  }
  assert.deepEqual(tooLarge, []);
});

test("the dashboard charts throughput, lag and errors, with event markers below the data", async () => {
  await openPage(page, "/");
  for (const name of ["Throughput", "Lag", "Errors"]) {
    const chart = page.getByRole("figure", { name });
    await chart.locator("[data-marker=problem]").first().waitFor();
    await waitFor(`the markers of ${name} to be below its data`, () =>
      chart.evaluate((figure) => {
        const data = figure.querySelector(".u-over")?.getBoundingClientRect();
        const markers = [...figure.querySelectorAll("[data-marker]")];
        return (
          data?.height > 100 && markers.every((marker) => marker.getBoundingClientRect().top >= data.bottom)
        );
      }),
    );
  }
  assert.deepEqual(await axeViolations(page), []);

  await page.locator("[data-marker=problem]").first().click();
  await page.getByTestId("moment").waitFor();

  const twoDaysRequested = page.waitForRequest((request) => {
    const { pathname, searchParams } = new URL(request.url());
    return pathname === "/api/history" && Date.now() - searchParams.get("from_ms") >= 2 * 86_400_000;
  });
  await page.getByText("2 days").click();
  await twoDaysRequested;
});

test("nothing in a dead-letter cause is green", async () => {
  await openPage(page, "/dead-letters");
  await page.locator("[data-cause]").first().waitFor();
  const colors = await page
    .locator("[data-cause] *")
    .evaluateAll((all) => all.map((element) => window.getComputedStyle(element).color));
  for (const color of colors) {
    const [red, green, blue] = color.match(/[\d.]+/g).map(Number);
    assert.ok(green <= Math.max(red, blue), color);
  }
});

test("a workflow is shown by name, with its epoch and lease under Details", async () => {
  await openPage(page, "/sinks/orders-file");
  await page.getByRole("link", { name: "Orders to a file" }).first().click();
  await page.getByRole("heading", { name: "Orders to a file", level: 1 }).waitFor();

  const status = page.getByRole("region", { name: "Status" });
  assert.doesNotMatch(await status.innerText(), /Epoch|Lease/);
  await status.getByText("Details").click();
  await status.getByText("Epoch").waitFor();
});

test("logs show workflows by name", async () => {
  await openPage(page, "/logs?workflow=orders");
  await page.getByRole("log").getByText("Orders to a file").first().waitFor();
  assert.equal(await page.getByRole("combobox", { name: "Workflow" }).inputValue(), "Orders to a file");
});

test("the palette finds steps by synonym, and has an icon for every type", async () => {
  await openPage(page, "/workflows/shipments/edit");
  const palette = page.locator(".palette");
  const expected = {
    transform: "Set fields",
    split: "For each element",
    dedupe: "Deduplicate",
    Excel: "File",
  };
  for (const [query, title] of Object.entries(expected)) {
    await palette.getByRole("searchbox").fill(query);
    await palette.getByRole("button", { name: title }).first().waitFor();
    await waitForValue(() => palette.getByRole("button", { name: "Sample" }).count(), 0);
  }

  await palette.getByRole("searchbox").clear();
  const collapsed = palette.getByRole("button", { expanded: false });
  while ((await collapsed.count()) > 0) await collapsed.first().click();
  await palette.getByRole("button", { name: "PostgreSQL" }).locator(".logo").first().waitFor();
  assert.deepEqual(await palette.locator("button:has(.tabler-icon-question-mark)").allInnerTexts(), []);
});
