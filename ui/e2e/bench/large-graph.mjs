// A 500-step graph: editor frame times while panning, dragging, deleting and undoing, and the live view's CPU
// usage.
import { apiRequest, completeSetup, newPage } from "../fixtures/browser.mjs";
import { startNode } from "../fixtures/node.mjs";
import { options, runs } from "./report.mjs";

const COUNT = 500;
const CHAINS = 14;

/** One source and parallel chains of filters, each ending in a sink. */
export function bundle() {
  const chainLength = Math.floor((COUNT - 1 - CHAINS) / CHAINS);
  const nodes = [{ id: "in", type: "source", ref_id: "big-in" }];
  const edges = [];
  const append = (from, node) => {
    nodes.push(node);
    edges.push({ id: `${from}-${node.id}`, source_id: from, target_id: node.id });
    return node.id;
  };
  for (let chain = 0; chain < CHAINS; chain += 1) {
    let last = "in";
    for (let index = 0; index < chainLength; index += 1) {
      const config = { field: "index", operator: ">=", value: "0" };
      last = append(last, { id: `keep-${chain}-${index}`, type: "filter", config });
    }
    append(last, { id: `out-${chain}`, type: "sink", ref_id: "big-out" });
  }
  return {
    workflow: { id: "big", nodes, edges },
    sources: [{ id: "big-in", type: "generator", config: { rate: 20 } }],
    sinks: [{ id: "big-out", type: "file", config: { filename: "big.ndjson" } }],
  };
}

/** The duration of each frame during an action, in milliseconds. */
async function frameTimes(page, action) {
  await page.evaluate(() => {
    const found = (window.frameTimes = []);
    let last = performance.now();
    const next = (now) => {
      found.push(now - last);
      last = now;
      window.running = window.requestAnimationFrame(next);
    };
    window.running = window.requestAnimationFrame(next);
  });
  await action();
  return page.evaluate(() => {
    window.cancelAnimationFrame(window.running);
    return window.frameTimes.slice(1);
  });
}

/** The 95th percentile. */
const p95 = (samples) => samples.toSorted((a, b) => a - b)[Math.floor(samples.length * 0.95)];

/** Drags along a wide arc, at about one step per frame. */
async function drag(page, { x, y }) {
  await page.mouse.move(x, y);
  await page.mouse.down();
  for (let step = 1; step <= 90; step += 1) {
    await page.mouse.move(x + 200 * Math.sin(step / 15), y + 2 * step);
    await page.waitForTimeout(8);
  }
  await page.mouse.up();
}

/** Runs in the page: finds an empty point, and the center of the step nearest to the canvas center. */
function findDragPoints() {
  const pane = document.querySelector(".react-flow__pane");
  const centerOf = ({ x, y, width, height }) => ({ x: x + width / 2, y: y + height / 2 });
  const center = centerOf(pane.getBoundingClientRect());
  const distance = ({ x, y }) => Math.hypot(x - center.x, y - center.y);
  const nodes = [...document.querySelectorAll(".react-flow__node")];
  const [node] = nodes
    .map((item) => centerOf(item.getBoundingClientRect()))
    .sort((a, b) => distance(a) - distance(b));
  const free = { x: center.x, y: pane.getBoundingClientRect().y + 10 };
  while (document.elementFromPoint(free.x, free.y) !== pane) free.y += 5;
  return { free, node };
}

/** Finds those points with the pointer at the center of the sketch, because only nearby steps are mounted. */
async function hoverDragPoints(page) {
  const sketch = page.locator(".sketch path").last();
  if ((await sketch.count()) > 0) {
    const { x, y, width, height } = await sketch.boundingBox();
    await page.mouse.move(x + width / 2, y + height / 2);
  }
  await page.waitForTimeout(50);
  return page.evaluate(findDragPoints);
}

/** The measured actions. The last one acts on the dragged step, which is still selected. */
const ACTIONS = {
  pan: async (page) => drag(page, (await hoverDragPoints(page)).free),
  move: async (page) => drag(page, (await hoverDragPoints(page)).node),
  edit: async (page) => {
    for (const key of ["Delete", "z", "y", "z", "y", "z", "y", "z", "y", "z"]) {
      await page.keyboard.press(key === "Delete" ? key : `Control+${key}`);
      await page.waitForTimeout(100);
    }
  },
};

/** The measured zoom levels, and how to reach each. */
const VIEWS = {
  "zoomed out": (page) => page.getByRole("button", { name: "Fit view" }).click(),
  "zoomed in": async (page) => {
    const zoomIn = page.getByRole("button", { name: "Zoom in" });
    while ((await page.locator(".canvas").getAttribute("data-size")) !== "full") await zoomIn.click();
  },
};

/** The tab's CPU time in seconds. */
async function cpuSeconds(client) {
  const { metrics } = await client.send("Performance.getMetrics");
  return metrics.find(({ name }) => name === "TaskDuration").value;
}

/** Measurement duration in seconds. */
const SAMPLE_SECONDS = options.quick ? 5 : 15;

/** The tab's CPU usage while messages flow through the graph. */
async function cpuPercent(page) {
  const client = await page.context().newCDPSession(page);
  await client.send("Performance.enable", { timeDomain: "threadTicks" });
  const before = await cpuSeconds(client);
  await page.waitForTimeout(SAMPLE_SECONDS * 1000);
  return (100 * ((await cpuSeconds(client)) - before)) / SAMPLE_SECONDS;
}

/** Measures the editor and live view with an unusually large graph. */
export async function largeGraph(report, browser) {
  const node = await startNode();
  const name = `${COUNT} steps`;
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    await apiRequest(page, "POST", "/api/workflows/import", bundle());
    const boxes = page.locator(".react-flow__node");
    const startedMs = performance.now();
    await page.goto("/workflows/big/edit");
    await boxes.first().waitFor();
    report.add(name, "editor, usable after", "ms", performance.now() - startedMs);
    const found = {};
    for (let run = 0; run < runs; run += 1) {
      for (const [view, zoom] of Object.entries(VIEWS)) {
        await zoom(page);
        for (const [actionName, action] of Object.entries(ACTIONS)) {
          (found[`${actionName}, ${view}`] ??= []).push(p95(await frameTimes(page, () => action(page))));
        }
      }
    }
    for (const [label, samples] of Object.entries(found))
      report.add(name, `${label}: p95 frame time`, "ms", samples, 32);
    await apiRequest(page, "POST", "/api/workflows/big/start");
    await page.goto("/workflows/big");
    await page.getByText("20/s").first().waitFor();
    const live = [];
    for (let run = 0; run < runs; run += 1) live.push(await cpuPercent(page));
    report.add(name, "live view, CPU", "% core", live, 5);
    await page.context().close();
  } finally {
    await node.stop();
  }
}
