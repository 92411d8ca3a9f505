// UI benchmarks, one row per measurement. Run `npm run bench`, or `make bench-ui` to build first.
import { launchBrowser } from "./fixtures/browser.mjs";
import { largeGraph } from "./bench/large-graph.mjs";
import { idleMemory } from "./bench/idle-memory.mjs";
import { deadLetters } from "./bench/dead-letters.mjs";
import { pageLoad } from "./bench/page-load.mjs";
import { nodeFailure } from "./bench/node-failure.mjs";
import { manyWorkflows } from "./bench/many-workflows.mjs";
import { startReport, options } from "./bench/report.mjs";
import { journeys } from "./bench/journeys.mjs";
import { openTabs } from "./bench/open-tabs.mjs";

const WORKLOADS = {
  journeys,
  pageLoad,
  idleMemory,
  nodeFailure,
  manyWorkflows,
  deadLetters,
  largeGraph,
  openTabs,
};

const browser = await launchBrowser();
try {
  const report = startReport(browser.version());
  for (const [name, measure] of Object.entries(WORKLOADS)) {
    if (!options.only || options.only === name) await measure(report, browser);
  }
  report.finish();
} finally {
  await browser.close();
}
