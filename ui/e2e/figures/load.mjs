// A page's first load with a cold cache: bytes transferred, time until usable, and heap size.
import { setUp, visitor } from "../browser.mjs";
import { furnish, WORKFLOWS } from "../furnish.mjs";
import { startNode } from "../node.mjs";
import { runs } from "./report.mjs";

/** The pages, each with the element that marks it as usable. */
const PAGES = {
  dashboard: { path: "/", usable: "[data-workflow] a" },
  workflow: { path: "/workflows/orders", usable: "[data-standing]" },
};

/** A load is complete after this long without requests. */
const QUIET_MS = 700;

/** Counts a page's requests and transferred bytes. */
async function traffic(client) {
  const bytes = new Map();
  let lastMs = Date.now();
  client.on("Network.requestWillBeSent", ({ requestId, request }) => {
    if (!request.url.startsWith("http")) return;
    lastMs = Date.now();
    bytes.set(requestId, 0);
  });
  const more = ({ requestId, encodedDataLength }) => {
    if (bytes.has(requestId)) bytes.set(requestId, bytes.get(requestId) + encodedDataLength);
  };
  client.on("Network.responseReceived", ({ requestId, response }) => more({ requestId, ...response }));
  client.on("Network.dataReceived", more);
  client.on("Network.loadingFinished", ({ requestId, encodedDataLength }) => {
    lastMs = Date.now();
    if (bytes.has(requestId)) bytes.set(requestId, encodedDataLength);
  });
  await client.send("Network.enable");
  return {
    requests: () => bytes.size,
    bytes: () => [...bytes.values()].reduce((sum, each) => sum + each, 0),
    async over(page) {
      while (Date.now() - lastMs < QUIET_MS) await page.waitForTimeout(50);
    },
  };
}

/** Runs in the page: records when the element has rendered and the main thread is free. */
function noteUsable(selector) {
  const look = () => {
    if (document.querySelector(selector)) setTimeout(() => (window.usableAtMs = performance.now()));
    else window.requestAnimationFrame(look);
  };
  window.requestAnimationFrame(look);
}

/** The page's heap size in bytes after garbage collection. */
export async function heap(client) {
  await client.send("HeapProfiler.collectGarbage");
  return (await client.send("Runtime.getHeapUsage")).usedSize;
}

async function once(browser, node, state, { path, usable }) {
  const page = await visitor(browser, node, { storageState: state });
  const client = await page.context().newCDPSession(page);
  const seen = await traffic(client);
  await page.addInitScript(noteUsable, usable);
  await page.goto(path);
  await page.waitForFunction(() => window.usableAtMs !== undefined);
  const usableMs = await page.evaluate(() => window.usableAtMs);
  await seen.over(page);
  const found = { requests: seen.requests(), bytes: seen.bytes(), usableMs, heap: await heap(client) };
  await page.context().close();
  return found;
}

/** Measures the first load of the main landing pages. */
export async function load(report, browser) {
  const node = await startNode({ workflows: WORKFLOWS });
  try {
    const admin = await visitor(browser, node);
    await setUp(admin, node);
    await furnish(admin, node);
    const state = await admin.context().storageState();
    await admin.context().close();
    for (const [name, what] of Object.entries(PAGES)) {
      const found = [];
      for (let run = 0; run < runs; run += 1) found.push(await once(browser, node, state, what));
      const all = (of) => found.map(of);
      report.add(
        name,
        "first load, requests",
        "",
        all((each) => each.requests),
        15,
      );
      report.add(
        name,
        "first load, over the wire",
        "kB",
        all((each) => each.bytes / 1000),
        350,
      );
      report.add(
        name,
        "usable after",
        "ms",
        all((each) => each.usableMs),
        1000,
      );
      report.add(
        name,
        "browser heap",
        "MB",
        all((each) => each.heap / 1e6),
        40,
      );
    }
  } finally {
    await node.stop();
  }
}
