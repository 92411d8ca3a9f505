// A tab that stays open while messages come in: what it costs, and whether it grows.
import { setUp, visitor } from "../browser.mjs";
import { furnish, WORKFLOWS } from "../furnish.mjs";
import { startNode } from "../node.mjs";
import { heap } from "./load.mjs";
import { pace } from "./report.mjs";

const LOOKS = 10;

const PAGES = ["/", "/workflows/clicks", "/logs"];

/** Seconds of processor time that the browser has used, all its processes together. */
async function used(client) {
  const { processInfo } = await client.send("SystemInfo.getProcessInfo");
  return processInfo.reduce((sum, each) => sum + each.cpuTime, 0);
}

/**
 * Bytes of what a page holds on to: all of its heap, and its data alone. The rest is code, of which the browser compiles
 * more for as long as it finds some that runs often.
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

const mean = (values) => values.reduce((sum, each) => sum + each, 0) / values.length;

/** Looks at pages in tabs beside each other for `MINUTES`. */
export async function watch(report, browser) {
  const node = await startNode({ workflows: WORKFLOWS });
  const machine = await browser.newBrowserCDPSession();
  try {
    const admin = await visitor(browser, node);
    await setUp(admin, node);
    await furnish(admin, node);
    const state = await admin.context().storageState();
    const tabs = [];
    for (const path of PAGES) {
      const page = await visitor(browser, node, { storageState: state });
      await page.goto(path);
      tabs.push({ path, client: await page.context().newCDPSession(page), heaps: [], scripts: [] });
    }
    // It would be one more.
    await admin.goto("about:blank");
    const look = async () => {
      for (const { client, scripts } of tabs) scripts.push(await heap(client));
    };
    await admin.waitForTimeout(5_000);
    await look();
    const seconds = (pace.minutes * 60) / LOOKS;
    let busy = 0;
    for (let at = 0; at < LOOKS; at += 1) {
      const before = await used(machine);
      await admin.waitForTimeout(seconds * 1000);
      busy += (await used(machine)) - before;
      await look();
      for (const { client, heaps } of tabs) heaps.push(await held(client));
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
    await node.stop();
  }
}
