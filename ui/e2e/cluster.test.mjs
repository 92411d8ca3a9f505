// A node of three is killed: what the pages of the others say, and what its own page says. None is reloaded.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, logIn, visitor } from "./browser.mjs";
import { startCluster } from "./cluster.mjs";

let cluster, browser, page;
before(async () => {
  cluster = await startCluster();
  browser = await launch();
  page = await at(0);
});
after(async () => {
  await browser?.close();
  await cluster?.stop();
});

/** Somebody who is logged in at a node, with a mark that a reload would take away. */
async function at(node) {
  const visited = await visitor(browser, cluster.nodes[node]);
  await visited.goto("/login");
  await logIn(visited, "admin");
  await visited.getByText("3 of 3 nodes").waitFor();
  await visited.evaluate(() => (window.marked = true));
  return visited;
}

const isSamePage = (visited) => visited.evaluate(() => window.marked === true);

test("the room of each node's disk is told", async () => {
  await page.getByRole("link", { name: "Cluster", exact: true }).first().click();
  const nodes = page.getByRole("table", { name: "Nodes" });
  for (const name of cluster.names) {
    const row = nodes.getByRole("row").filter({ has: page.getByText(name, { exact: true }) });
    // A node says it with its lease.
    await row.getByText(/^[\d.]+ [KMGT]iB free of [\d.]+ [KMGT]iB$/).waitFor({ timeout: 60_000 });
  }
});

test("the page of a node says that another one is lost, and that it is back", async () => {
  await page.getByRole("link", { name: "Cluster", exact: true }).first().click();
  const quorum = page.getByTestId("quorum");
  await quorum.getByText("Tolerates 1 more failure among 3 voters.").waitFor();
  await cluster.kill(2);
  await quorum.getByText("No fault tolerance").waitFor();
  await page.getByRole("link", { name: "Dashboard" }).click();
  await page.getByText("2 of 3 nodes").waitFor();
  await cluster.startAgain(2);
  await page.getByText("3 of 3 nodes").waitFor();
  assert.equal(await isSamePage(page), true);
});

test("the page of a node that is lost says how old its values are, and goes on when the node is back", async () => {
  const own = await at(1);
  const lost = own.getByTestId("lost");
  await cluster.kill(1);
  await lost.getByText("Disconnected for").waitFor();
  await cluster.startAgain(1);
  await lost.waitFor({ state: "detached" });
  await own.getByText("3 of 3 nodes").waitFor();
  assert.equal(await isSamePage(own), true);
  await own.context().close();
});
