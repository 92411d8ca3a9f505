// UI benchmarks, one row per measurement. Run `npm run figures`, or `make bench-ui` to build first.
import { launch } from "./browser.mjs";
import { graph } from "./figures/graph.mjs";
import { idle } from "./figures/idle.mjs";
import { letters } from "./figures/letters.mjs";
import { load } from "./figures/load.mjs";
import { loss } from "./figures/loss.mjs";
import { many } from "./figures/many.mjs";
import { begin, pace } from "./figures/report.mjs";
import { walks } from "./figures/walks.mjs";
import { watch } from "./figures/watch.mjs";

const PARTS = { walks, load, idle, loss, many, letters, graph, watch };

const browser = await launch();
try {
  const report = begin(browser.version());
  for (const [name, measure] of Object.entries(PARTS)) {
    if (!pace.only || pace.only === name) await measure(report, browser);
  }
  report.finish();
} finally {
  await browser.close();
}
