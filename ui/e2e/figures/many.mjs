// List and dashboard load times and request counts with 10,000 workflows.
import { ask, setUp, visitor } from "../browser.mjs";
import { startNode } from "../node.mjs";
import { pace, runs } from "./report.mjs";

const COUNT = pace.quick ? 1_000 : 10_000;
const AT_ONCE = 32;

const workflow = (number) => ({
  id: `flow-${String(number).padStart(5, "0")}`,
  name: `Flow ${number}`,
  nodes: [
    { id: "in", type: "source", ref_id: "ticks" },
    { id: "out", type: "sink", ref_id: "lines" },
  ],
  edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
});

/** Creates the workflows without starting them. */
async function fill(page, node) {
  const { token } = await ask(page, "POST", "/api/tokens", { name: "figures", role: "Administrator" });
  const make = async (path, body) => {
    const headers = { "Content-Type": "application/json", Authorization: `Bearer ${token}` };
    const answer = await fetch(node.origin + path, { method: "POST", headers, body: JSON.stringify(body) });
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  };
  await make("/api/sources", { id: "ticks", type: "generator", config: { rate: 1 } });
  await make("/api/sinks", { id: "lines", type: "file", config: { filename: "lines.ndjson" } });
  let next = 0;
  const worker = async () => {
    while (next < COUNT) await make("/api/workflows", workflow(next++));
  };
  await Promise.all(Array.from({ length: AT_ONCE }, worker));
}

/** Times an action until an element with the text appears, checking every frame. */
async function timed(page, act, text, selector = "a") {
  const startedMs = performance.now();
  await act();
  const isThere = ([among, wanted]) =>
    [...document.querySelectorAll(among)].some((each) => each.textContent.includes(wanted));
  await page.waitForFunction(isThere, [selector, text], { polling: "raf" });
  return performance.now() - startedMs;
}

/** Measures the pages that list all workflows. */
export async function many(report, browser) {
  const node = await startNode();
  try {
    const page = await visitor(browser, node);
    await setUp(page, node);
    await fill(page, node);
    let asked = 0;
    page.on("request", (request) => (asked += Number(request.url().includes("/api/workflows"))));
    const found = { open: [], asked: [], next: [], search: [], dashboard: [], dashboardAsked: [] };
    for (let run = 0; run < runs; run += 1) {
      asked = 0;
      found.open.push(await timed(page, () => page.goto("/workflows"), "flow-00000"));
      found.asked.push(asked);
      const second = page.getByRole("button", { name: "Page 2", exact: true });
      // Locating and scrolling to the button does not count toward the page's time.
      await second.hover();
      const press = () => page.mouse.down().then(() => page.mouse.up());
      found.next.push(await timed(page, press, "flow-00050"));
      const search = page.getByRole("searchbox");
      const wanted = `flow-00${777 + run}`;
      found.search.push(await timed(page, () => search.fill(wanted), wanted));
      asked = 0;
      found.dashboard.push(await timed(page, () => page.goto("/"), "", '[data-testid="summary"]'));
      found.dashboardAsked.push(asked);
    }
    const name = `${COUNT} workflows`;
    report.add(name, "list, usable after", "ms", found.open, 1000);
    report.add(name, "list, questions for it", "", found.asked, 2);
    report.add(name, "next page", "ms", found.next, 300);
    report.add(name, "search", "ms", found.search, 500);
    report.add(name, "dashboard, usable after", "ms", found.dashboard, 1000);
    report.add(name, "dashboard, questions for it", "", found.dashboardAsked, 2);
  } finally {
    await node.stop();
  }
}
