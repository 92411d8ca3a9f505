// CPU usage and memory growth of a tab left open under load.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { completeSetup, newPage } from "../fixtures/browser.mjs";
import { seed, WORKFLOWS } from "../fixtures/seed-data.mjs";
import { startNode } from "../fixtures/node.mjs";
import { heapSize } from "./page-load.mjs";
import { options } from "./report.mjs";
import { launchCdpBrowser } from "./cdp-browser.mjs";

const SAMPLES = 10;

const CHANGES_WITHIN_S = 60;

const PAGES = ["/", "/workflows/clicks", "/logs"];

/** The CPU time of all browser processes, in seconds. */
async function cpuSeconds(client) {
  const { processInfo } = await client.send("SystemInfo.getProcessInfo");
  return processInfo.reduce((sum, item) => sum + item.cpuTime, 0);
}

/**
 * A page's retained bytes: the whole heap, and data only. The rest is code, which grows as long as the
 * browser finds hot paths to compile.
 */
async function retainedBytes(client) {
  const chunks = [];
  const collect = ({ chunk }) => chunks.push(chunk);
  client.on("HeapProfiler.addHeapSnapshotChunk", collect);
  await client.send("HeapProfiler.takeHeapSnapshot");
  client.off("HeapProfiler.addHeapSnapshotChunk", collect);
  const { snapshot, nodes } = JSON.parse(chunks.join(""));
  const { node_fields: fields, node_types: types } = snapshot.meta;
  const [type, size] = [fields.indexOf("type"), fields.indexOf("self_size")];
  const bytes = { whole: 0, data: 0 };
  for (let index = 0; index < nodes.length; index += fields.length) {
    bytes.whole += nodes[index + size];
    if (types[type][nodes[index + type]] !== "code") bytes.data += nodes[index + size];
  }
  return bytes;
}

/** Whether a tab is on its page, visible and updating. A frozen tab would use no resources. */
async function isAlive(client, path) {
  const evaluate = async (expression) => (await client.send("Runtime.evaluate", { expression })).result.value;
  if ((await evaluate("`${document.visibilityState} ${location.pathname}`")) !== `visible ${path}`)
    return false;
  const before = await evaluate("document.body.textContent");
  for (let waited = 0; waited < CHANGES_WITHIN_S; waited += 1) {
    await sleep(1_000);
    if ((await evaluate("document.body.textContent")) !== before) return true;
  }
  return false;
}

const mean = (values) => values.reduce((sum, item) => sum + item, 0) / values.length;

/** Observes several tabs side by side for `MINUTES`. */
export async function openTabs(report, browser) {
  const node = await startNode({ workflows: WORKFLOWS });
  const cdpBrowser = launchCdpBrowser(options.noJit ? ["--js-flags=--jitless"] : []);
  try {
    const admin = await newPage(browser, node);
    await completeSetup(admin, node);
    await seed(admin, node);
    const cookies = await admin.context().cookies();
    await admin.context().close();
    const tabs = [];
    for (const path of PAGES) {
      tabs.push({
        path,
        client: await cdpBrowser.open(`${node.url}${path}`, cookies),
        heaps: [],
        scripts: [],
      });
    }
    const sampleHeaps = async () => {
      for (const { client, scripts } of tabs) scripts.push(await heapSize(client));
    };
    await sleep(5_000);
    await sampleHeaps();
    const seconds = (options.minutes * 60) / SAMPLES;
    let busy = 0;
    for (let index = 0; index < SAMPLES; index += 1) {
      const before = await cpuSeconds(cdpBrowser);
      await sleep(seconds * 1000);
      busy += (await cpuSeconds(cdpBrowser)) - before;
      await sampleHeaps();
      for (const { path, client, heaps } of tabs) {
        assert.ok(await isAlive(client, path), `${path} is hidden or not updating`);
        heaps.push(await retainedBytes(client));
      }
    }
    const share = (100 * busy) / (seconds * SAMPLES);
    report.add(`${PAGES.length} open tabs`, "total CPU", "% core", share, 5 * PAGES.length);
    for (const { path, heaps, scripts } of tabs) {
      const growth = (select) => {
        const [early, late] = [heaps.slice(0, SAMPLES / 2), heaps.slice(SAMPLES / 2)];
        return (100 * mean(late.map(select))) / mean(early.map(select));
      };
      const name = `tab on ${path}`;
      const half = scripts.length / 2;
      const [first, second] = [scripts.slice(0, half), scripts.slice(half)].map(mean);
      report.add(name, "script heap, from the start", "%", (100 * second) / first, 105);
      report.add(name, "heap at the end", "MB", heaps.at(-1).whole / 1e6, 40);
      report.add(
        name,
        "heap, 2nd half vs. 1st",
        "%",
        growth(({ whole }) => whole),
        105,
      );
      report.add(
        name,
        "same, excluding code",
        "%",
        growth(({ data }) => data),
        105,
      );
    }
  } finally {
    await Promise.all([cdpBrowser.close(), node.stop()]);
  }
}
