// Load times of the dead letters page and of one cause's list, with a million dead letters.
import { ask, setUp, visitor } from "../browser.mjs";
import { until } from "../furnish.mjs";
import { startNode } from "../node.mjs";
import { pace, runs } from "./report.mjs";

const COUNT = pace.quick ? 50_000 : 1_000_000;

/** Generates that many messages, all of which violate the schema. */
const bundle = {
  workflow: {
    id: "checked",
    nodes: [
      { id: "in", type: "source", ref_id: "many" },
      { id: "check", type: "validate", config: { schema: { type: "object", required: ["total"] } } },
      { id: "out", type: "sink", ref_id: "lines" },
    ],
    edges: [
      { id: "in-check", source_id: "in", target_id: "check" },
      { id: "check-out", source_id: "check", target_id: "out" },
    ],
  },
  sources: [{ id: "many", type: "generator", config: { count: COUNT, size: 200, rate: 0 } }],
  sinks: [{ id: "lines", type: "file", config: { filename: "lines.ndjson" } }],
};

/** Milliseconds from an action until a text appears. */
async function timed(page, act, wanted) {
  const startedMs = performance.now();
  await act();
  await page.waitForFunction((text) => document.body.innerText.includes(text), wanted, { polling: "raf" });
  return performance.now() - startedMs;
}

/** Measures the dead letters page for all workflows and for one. */
export async function letters(report, browser) {
  const node = await startNode();
  try {
    const page = await visitor(browser, node);
    await setUp(page, node);
    await ask(page, "POST", "/api/workflows/import", bundle);
    await ask(page, "POST", "/api/workflows/checked/start");
    await until(page, "checked", (status) => status.dead_letters === COUNT, 600_000);
    const found = { all: [], one: [], cause: [] };
    for (let run = 0; run < runs; run += 1) {
      found.all.push(await timed(page, () => page.goto("/dead-letters"), "does not match"));
      found.one.push(
        await timed(
          page,
          () => page.goto("/dead-letters?workflow=checked"),
          `${COUNT.toLocaleString("en")} matching`,
        ),
      );
      const listed = `${COUNT.toLocaleString("en")} matching`;
      found.cause.push(
        await timed(page, () => page.goto("/dead-letters?workflow=checked&origin=check"), listed),
      );
    }
    const name = `${COUNT} dead letters`;
    report.add(name, "causes, the first time", "ms", found.all[0], 1000);
    report.add(name, "causes, usable after", "ms", found.all, 1000);
    report.add(name, "list, usable after", "ms", found.one, 1000);
    report.add(name, "list of a cause, usable after", "ms", found.cause, 1000);
    await page.context().close();
  } finally {
    await node.stop();
  }
}
