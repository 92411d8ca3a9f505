// How long a page takes to report a killed node, both another member and its own.
import { logIn, newPage } from "../fixtures/browser.mjs";
import { startCluster } from "../fixtures/cluster.mjs";
import { options } from "./report.mjs";

const KILLS = options.quick ? 1 : 5;

async function openAsAdmin(browser, node, path) {
  const page = await newPage(browser, node);
  await page.goto("/login");
  await logIn(page, "admin");
  await page.getByText("3 of 3 nodes").waitFor();
  await page.goto(path);
  return page;
}

/** Kills a node repeatedly. `degraded` matches the page while the node is down, and `healthy` otherwise. */
async function timeDetection(cluster, index, degraded, healthy) {
  const samples = [];
  for (let run = 0; run < KILLS; run += 1) {
    await healthy.waitFor({ state: "attached", timeout: 30_000 });
    const startedMs = performance.now();
    await cluster.kill(index);
    await degraded.waitFor();
    samples.push(performance.now() - startedMs);
    await cluster.restart(index);
  }
  return samples;
}

/** Measures a three-node cluster. */
export async function nodeFailure(report, browser) {
  const cluster = await startCluster();
  try {
    for (const path of ["/", "/cluster"]) {
      const page = await openAsAdmin(browser, cluster.nodes[0], path);
      const healthy = page.getByText(/3 of 3 nodes|Tolerates 1 more failure/);
      const degraded = page.getByText(/2 of 3 nodes|No fault tolerance/);
      report.add(
        "node failure",
        `shown on ${path}`,
        "ms",
        await timeDetection(cluster, 2, degraded, healthy),
        3000,
      );
      await page.context().close();
    }
    const ownPage = await openAsAdmin(browser, cluster.nodes[1], "/");
    const healthy = ownPage.getByText("3 of 3 nodes");
    const degraded = ownPage.getByTestId("lost").locator(":scope:not(:empty)");
    report.add(
      "node failure",
      "shown on the node's own UI",
      "ms",
      await timeDetection(cluster, 1, degraded, healthy),
      3000,
    );
    await ownPage.context().close();
  } finally {
    await cluster.stop();
  }
}
