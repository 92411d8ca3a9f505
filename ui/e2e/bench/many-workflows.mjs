// List and dashboard load times and request counts with 10,000 workflows.
import { apiRequest, completeSetup, newPage } from "../fixtures/browser.mjs";
import { startNode } from "../fixtures/node.mjs";
import { options, runs } from "./report.mjs";

const COUNT = options.quick ? 1_000 : 10_000;
const CONCURRENCY = 32;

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
async function createWorkflows(page, node) {
  const { token } = await apiRequest(page, "POST", "/api/tokens", { name: "bench", role: "Administrator" });
  const create = async (path, body) => {
    const headers = { "Content-Type": "application/json", Authorization: `Bearer ${token}` };
    const response = await fetch(node.origin + path, { method: "POST", headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  };
  await create("/api/sources", { id: "ticks", type: "generator", config: { rate: 1 } });
  await create("/api/sinks", { id: "lines", type: "file", config: { filename: "lines.ndjson" } });
  let next = 0;
  const worker = async () => {
    while (next < COUNT) await create("/api/workflows", workflow(next++));
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));
}

/** Times an action until an element with the text appears, checking every frame. */
async function timed(page, action, text, selector = "a") {
  const startedMs = performance.now();
  await action();
  const isShown = ([query, expected]) =>
    [...document.querySelectorAll(query)].some((item) => item.textContent.includes(expected));
  await page.waitForFunction(isShown, [selector, text], { polling: "raf" });
  return performance.now() - startedMs;
}

/** Measures the pages that list all workflows. */
export async function manyWorkflows(report, browser) {
  const node = await startNode();
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    await createWorkflows(page, node);
    let requests = 0;
    page.on("request", (request) => (requests += Number(request.url().includes("/api/workflows"))));
    const samples = { open: [], requests: [], next: [], search: [], dashboard: [], dashboardRequests: [] };
    for (let run = 0; run < runs; run += 1) {
      requests = 0;
      samples.open.push(await timed(page, () => page.goto("/workflows"), "flow-00000"));
      samples.requests.push(requests);
      const second = page.getByRole("button", { name: "Page 2", exact: true });
      // Locating and scrolling to the button does not count toward the page's time.
      await second.hover();
      const press = () => page.mouse.down().then(() => page.mouse.up());
      samples.next.push(await timed(page, press, "flow-00050"));
      const search = page.getByRole("searchbox");
      const expected = `flow-00${777 + run}`;
      samples.search.push(await timed(page, () => search.fill(expected), expected));
      requests = 0;
      samples.dashboard.push(await timed(page, () => page.goto("/"), "", '[data-testid="summary"]'));
      samples.dashboardRequests.push(requests);
    }
    const name = `${COUNT} workflows`;
    report.add(name, "list, usable after", "ms", samples.open, 1000);
    report.add(name, "list, API requests", "", samples.requests, 2);
    report.add(name, "next page", "ms", samples.next, 300);
    report.add(name, "search", "ms", samples.search, 500);
    report.add(name, "dashboard, usable after", "ms", samples.dashboard, 1000);
    report.add(name, "dashboard, API requests", "", samples.dashboardRequests, 2);
  } finally {
    await node.stop();
  }
}
