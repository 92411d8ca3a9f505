// Kills one of three nodes and checks its own page and the others', without reloading.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, logIn, newPage } from "./fixtures/browser.mjs";
import { startCluster } from "./fixtures/cluster.mjs";

let cluster, browser, page;
before(async () => {
  cluster = await startCluster();
  browser = await launchBrowser();
  page = await logInAt(0);
});
after(async () => {
  await browser?.close();
  await cluster?.stop();
});

/** Logs in at a node and sets a marker that a reload would clear. */
async function logInAt(node) {
  const nodePage = await newPage(browser, cluster.nodes[node]);
  await nodePage.goto("/login");
  await logIn(nodePage, "admin");
  await nodePage.getByText("3 of 3 nodes").waitFor();
  await nodePage.evaluate(() => (window.marked = true));
  return nodePage;
}

const wasNotReloaded = (nodePage) => nodePage.evaluate(() => window.marked === true);

test("shows each node's free disk space", async () => {
  await page.getByRole("link", { name: "Cluster", exact: true }).first().click();
  const nodes = page.getByRole("table", { name: "Nodes" });
  for (const name of cluster.names) {
    const row = nodes.getByRole("row").filter({ has: page.getByText(name, { exact: true }) });
    // A node reports its disk space with its lease.
    await row.getByText(/^[\d.]+ [KMGT]iB free of [\d.]+ [KMGT]iB$/).waitFor({ timeout: 60_000 });
  }
});

test("shows another node's failure and recovery", async () => {
  await page.getByRole("link", { name: "Cluster", exact: true }).first().click();
  const quorum = page.getByTestId("quorum");
  await quorum.getByText("Tolerates 1 more failure among 3 voters.").waitFor();
  await cluster.kill(2);
  await quorum.getByText("No fault tolerance").waitFor();
  await page.getByRole("link", { name: "Dashboard" }).click();
  await page.getByText("2 of 3 nodes").waitFor();
  await cluster.restart(2);
  await page.getByText("3 of 3 nodes").waitFor();
  assert.equal(await wasNotReloaded(page), true);
});

test("shows stale data while the page's own node is down, and recovers with it", async () => {
  const nodePage = await logInAt(1);
  const disconnected = nodePage.getByTestId("lost");
  await cluster.kill(1);
  await disconnected.getByText("Disconnected for").waitFor();
  await cluster.restart(1);
  await disconnected.waitFor({ state: "detached" });
  await nodePage.getByText("3 of 3 nodes").waitFor();
  assert.equal(await wasNotReloaded(nodePage), true);
  await nodePage.context().close();
});
