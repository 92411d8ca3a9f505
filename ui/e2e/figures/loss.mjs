// How long a page takes to report a killed node, both another member and its own.
import { logIn, visitor } from "../browser.mjs";
import { startCluster } from "../cluster.mjs";
import { pace } from "./report.mjs";

const KILLED = pace.quick ? 1 : 5;

async function lookedAt(browser, node, path) {
  const page = await visitor(browser, node);
  await page.goto("/login");
  await logIn(page, "admin");
  await page.getByText("3 of 3 nodes").waitFor();
  await page.goto(path);
  return page;
}

/** Kills a node repeatedly. `saying` matches the page while the node is down, and `well` otherwise. */
async function killed(cluster, at, saying, well) {
  const found = [];
  for (let run = 0; run < KILLED; run += 1) {
    await well.waitFor({ state: "attached", timeout: 30_000 });
    const startedMs = performance.now();
    await cluster.kill(at);
    await saying.waitFor();
    found.push(performance.now() - startedMs);
    await cluster.startAgain(at);
  }
  return found;
}

/** Measures a three-node cluster. */
export async function loss(report, browser) {
  const cluster = await startCluster();
  try {
    for (const path of ["/", "/cluster"]) {
      const page = await lookedAt(browser, cluster.nodes[0], path);
      const well = page.getByText(/3 of 3 nodes|Tolerates 1 more failure/);
      const saying = page.getByText(/2 of 3 nodes|No fault tolerance/);
      report.add("node lost", `said on ${path}`, "ms", await killed(cluster, 2, saying, well), 3000);
      await page.context().close();
    }
    const own = await lookedAt(browser, cluster.nodes[1], "/");
    const well = own.getByText("3 of 3 nodes");
    const saying = own.getByTestId("lost").locator(":scope:not(:empty)");
    report.add("node lost", "said on its own page", "ms", await killed(cluster, 1, saying, well), 3000);
    await own.context().close();
  } finally {
    await cluster.stop();
  }
}
