// CPU usage and memory growth of a tab left open under load.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { setUp, visitor } from "../browser.mjs";
import { furnish, WORKFLOWS } from "../furnish.mjs";
import { startNode } from "../node.mjs";
import { heap } from "./load.mjs";
import { pace } from "./report.mjs";
import { undriven } from "./undriven.mjs";

const LOOKS = 10;

const CHANGES_WITHIN_S = 60;

const PAGES = ["/", "/workflows/clicks", "/logs"];

/** The CPU time of all browser processes, in seconds. */
async function used(client) {
  const { processInfo } = await client.send("SystemInfo.getProcessInfo");
  return processInfo.reduce((sum, each) => sum + each.cpuTime, 0);
}

/**
 * A page's retained bytes: the whole heap, and data only. The rest is code, which grows as long as the
 * browser finds hot paths to compile.
 */
async function held(client) {
  const chunks = [];
  const take = ({ chunk }) => chunks.push(chunk);
  client.on("HeapProfiler.addHeapSnapshotChunk", take);
  await client.send("HeapProfiler.takeHeapSnapshot");
  client.off("HeapProfiler.addHeapSnapshotChunk", take);
  const { snapshot, nodes } = JSON.parse(chunks.join(""));
  const { node_fields: fields, node_types: types } = snapshot.meta;
  const [type, size] = [fields.indexOf("type"), fields.indexOf("self_size")];
  const bytes = { whole: 0, data: 0 };
  for (let at = 0; at < nodes.length; at += fields.length) {
    bytes.whole += nodes[at + size];
    if (types[type][nodes[at + type]] !== "code") bytes.data += nodes[at + size];
  }
  return bytes;
}

/** Whether a tab is on its page, visible and updating. A frozen tab would use no resources. */
async function isAlive(client, path) {
  const ask = async (expression) => (await client.send("Runtime.evaluate", { expression })).result.value;
  if ((await ask("`${document.visibilityState} ${location.pathname}`")) !== `visible ${path}`) return false;
  const before = await ask("document.body.textContent");
  for (let waited = 0; waited < CHANGES_WITHIN_S; waited += 1) {
    await sleep(1_000);
    if ((await ask("document.body.textContent")) !== before) return true;
  }
  return false;
}

const mean = (values) => values.reduce((sum, each) => sum + each, 0) / values.length;

/** Observes several tabs side by side for `MINUTES`. */
export async function watch(report, browser) {
  const node = await startNode({ workflows: WORKFLOWS });
  const machine = undriven(pace.noJit ? ["--js-flags=--jitless"] : []);
  try {
    const admin = await visitor(browser, node);
    await setUp(admin, node);
    await furnish(admin, node);
    const cookies = await admin.context().cookies();
    await admin.context().close();
    const tabs = [];
    for (const path of PAGES) {
      tabs.push({ path, client: await machine.open(`${node.url}${path}`, cookies), heaps: [], scripts: [] });
    }
    const look = async () => {
      for (const { client, scripts } of tabs) scripts.push(await heap(client));
    };
    await sleep(5_000);
    await look();
    const seconds = (pace.minutes * 60) / LOOKS;
    let busy = 0;
    for (let at = 0; at < LOOKS; at += 1) {
      const before = await used(machine);
      await sleep(seconds * 1000);
      busy += (await used(machine)) - before;
      await look();
      for (const { path, client, heaps } of tabs) {
        assert.ok(await isAlive(client, path), `${path} is not shown, or shows nothing new`);
        heaps.push(await held(client));
      }
    }
    const share = (100 * busy) / (seconds * LOOKS);
    report.add(`${PAGES.length} tabs watched`, "processor, together", "% core", share, 5 * PAGES.length);
    for (const { path, heaps, scripts } of tabs) {
      const growth = (of) => {
        const [early, late] = [heaps.slice(0, LOOKS / 2), heaps.slice(LOOKS / 2)];
        return (100 * mean(late.map(of))) / mean(early.map(of));
      };
      const name = `watching ${path}`;
      const half = scripts.length / 2;
      const [first, second] = [scripts.slice(0, half), scripts.slice(half)].map(mean);
      report.add(name, "script heap, from the start", "%", (100 * second) / first, 105);
      report.add(name, "heap at the end", "MB", heaps.at(-1).whole / 1e6, 40);
      report.add(
        name,
        "heap, second half to first",
        "%",
        growth(({ whole }) => whole),
        105,
      );
      report.add(
        name,
        "the same without code",
        "%",
        growth(({ data }) => data),
        105,
      );
    }
  } finally {
    await Promise.all([machine.close(), node.stop()]);
  }
}
