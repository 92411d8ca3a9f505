// Load times of the dead letters page and of one cause's list, with a million dead letters.
import { apiRequest, completeSetup, newPage } from "../fixtures/browser.mjs";
import { waitForStatus } from "../fixtures/seed-data.mjs";
import { startNode } from "../fixtures/node.mjs";
import { options, runs } from "./report.mjs";

const COUNT = options.quick ? 50_000 : 1_000_000;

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
async function timed(page, action, expected) {
  const startedMs = performance.now();
  await action();
  await page.waitForFunction((text) => document.body.innerText.includes(text), expected, { polling: "raf" });
  return performance.now() - startedMs;
}

/** Measures the dead letters page for all workflows and for one. */
export async function deadLetters(report, browser) {
  const node = await startNode();
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    await apiRequest(page, "POST", "/api/workflows/import", bundle);
    await apiRequest(page, "POST", "/api/workflows/checked/start");
    await waitForStatus(page, "checked", (status) => status.dead_letters === COUNT, 600_000);
    const samples = { all: [], one: [], cause: [] };
    for (let run = 0; run < runs; run += 1) {
      samples.all.push(await timed(page, () => page.goto("/dead-letters"), "does not match"));
      samples.one.push(
        await timed(
          page,
          () => page.goto("/dead-letters?workflow=checked"),
          `${COUNT.toLocaleString("en")} matching`,
        ),
      );
      const listed = `${COUNT.toLocaleString("en")} matching`;
      samples.cause.push(
        await timed(page, () => page.goto("/dead-letters?workflow=checked&origin=check"), listed),
      );
    }
    const name = `${COUNT} dead letters`;
    report.add(name, "causes, first load", "ms", samples.all[0], 1000);
    report.add(name, "causes, usable after", "ms", samples.all, 1000);
    report.add(name, "list, usable after", "ms", samples.one, 1000);
    report.add(name, "one cause, usable after", "ms", samples.cause, 1000);
    await page.context().close();
  } finally {
    await node.stop();
  }
}
