// A page's first load with a cold cache: bytes transferred, time until usable, and heap size.
import { completeSetup, newPage } from "../fixtures/browser.mjs";
import { seed, WORKFLOWS } from "../fixtures/seed-data.mjs";
import { startNode } from "../fixtures/node.mjs";
import { runs } from "./report.mjs";

/** The pages, each with the element that marks it as usable. */
const PAGES = {
  dashboard: { path: "/", usable: "[data-workflow] a" },
  workflow: { path: "/workflows/orders", usable: "[data-standing]" },
};

/** A load is complete after this long without requests. */
const QUIET_MS = 700;

/** Counts a page's requests and transferred bytes. */
async function trackNetwork(client) {
  const bytes = new Map();
  let lastMs = Date.now();
  client.on("Network.requestWillBeSent", ({ requestId, request }) => {
    if (!request.url.startsWith("http")) return;
    lastMs = Date.now();
    bytes.set(requestId, 0);
  });
  const addBytes = ({ requestId, encodedDataLength }) => {
    if (bytes.has(requestId)) bytes.set(requestId, bytes.get(requestId) + encodedDataLength);
  };
  client.on("Network.responseReceived", ({ requestId, response }) => addBytes({ requestId, ...response }));
  client.on("Network.dataReceived", addBytes);
  client.on("Network.loadingFinished", ({ requestId, encodedDataLength }) => {
    lastMs = Date.now();
    if (bytes.has(requestId)) bytes.set(requestId, encodedDataLength);
  });
  await client.send("Network.enable");
  return {
    requests: () => bytes.size,
    bytes: () => [...bytes.values()].reduce((sum, item) => sum + item, 0),
    async waitForIdle(page) {
      while (Date.now() - lastMs < QUIET_MS) await page.waitForTimeout(50);
    },
  };
}

/** Runs in the page: records when the element has rendered and the main thread is free. */
function recordUsableTime(selector) {
  const poll = () => {
    if (document.querySelector(selector)) setTimeout(() => (window.usableAtMs = performance.now()));
    else window.requestAnimationFrame(poll);
  };
  window.requestAnimationFrame(poll);
}

/** The page's heap size in bytes after garbage collection. */
export async function heapSize(client) {
  await client.send("HeapProfiler.collectGarbage");
  return (await client.send("Runtime.getHeapUsage")).usedSize;
}

async function loadOnce(browser, node, state, { path, usable }) {
  const page = await newPage(browser, node, { storageState: state });
  const client = await page.context().newCDPSession(page);
  const network = await trackNetwork(client);
  await page.addInitScript(recordUsableTime, usable);
  await page.goto(path);
  await page.waitForFunction(() => window.usableAtMs !== undefined);
  const usableMs = await page.evaluate(() => window.usableAtMs);
  await network.waitForIdle(page);
  const found = {
    requests: network.requests(),
    bytes: network.bytes(),
    usableMs,
    heap: await heapSize(client),
  };
  await page.context().close();
  return found;
}

/** Measures the first load of the main landing pages. */
export async function pageLoad(report, browser) {
  const node = await startNode({ workflows: WORKFLOWS });
  try {
    const admin = await newPage(browser, node);
    await completeSetup(admin, node);
    await seed(admin, node);
    const state = await admin.context().storageState();
    await admin.context().close();
    for (const [name, target] of Object.entries(PAGES)) {
      const found = [];
      for (let run = 0; run < runs; run += 1) found.push(await loadOnce(browser, node, state, target));
      const all = (select) => found.map(select);
      report.add(
        name,
        "first load, requests",
        "",
        all((item) => item.requests),
        15,
      );
      report.add(
        name,
        "first load, transferred",
        "kB",
        all((item) => item.bytes / 1000),
        350,
      );
      report.add(
        name,
        "usable after",
        "ms",
        all((item) => item.usableMs),
        1000,
      );
      report.add(
        name,
        "browser heap",
        "MB",
        all((item) => item.heap / 1e6),
        40,
      );
    }
  } finally {
    await node.stop();
  }
}
