// Kills one of three nodes and checks its own page and the others', without reloading.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { apiRequest, auditPage, launchBrowser, logIn, newPage, openPage } from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { startCluster } from "./fixtures/cluster.mjs";
import { startAcceptingService } from "./fixtures/mock-services.mjs";
import { postWebhook, waitForStatus } from "./fixtures/seed-data.mjs";
import { waitForValue } from "./fixtures/wait.mjs";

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
    await row.getByText(/^[\d.]+ [KMGT]iB free of [\d.]+ [KMGT]iB$/).waitFor();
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

test("migrates a workflow to the cluster buffer and shows its group's replicas", LONG, async () => {
  const service = await startAcceptingService();
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "orders",
      buffer: { type: "file" },
      nodes: [
        { id: "in", type: "source", ref_id: "orders-in" },
        { id: "out", type: "sink", ref_id: "orders-out" },
      ],
      edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
    },
    sources: [{ id: "orders-in", type: "webhook", config: { path: "orders" } }],
    sinks: [{ id: "orders-out", type: "http", config: { url: service.url } }],
  });
  await apiRequest(page, "POST", "/api/workflows/orders/start");
  await waitForStatus(page, "orders", (status) => status.state === "running");
  // With the sink down, these messages stay in the buffer and must survive the migration.
  service.close();
  await postWebhook(cluster.nodes[0], "orders", ['{"id":1}', '{"id":2}']);

  await openPage(page, "/workflows/orders");
  const migrate = page.getByRole("button", { name: "Move to cluster buffer" });
  await migrate.click();
  const { buffer } = await waitForStatus(
    page,
    "orders",
    (status) => status.buffer?.type === "cluster" && status.sinks[0]?.backlog === 2,
  );
  await page.getByText(`cluster, group ${buffer.group}`).waitFor();
  await waitForValue(() => migrate.count(), 0);

  await openPage(page, "/cluster");
  const group = page
    .getByRole("table", { name: "Buffer groups" })
    .getByRole("row")
    .filter({ has: page.getByRole("link", { name: "orders" }) });
  await group.getByText(`Group ${buffer.group}`).waitFor();
  await group.getByText("healthy").waitFor();
  for (const name of cluster.names) await group.getByText(`${name}: in sync`).waitFor();

  await cluster.kill(2);
  await group.getByText("under-replicated").waitFor();
  await group.getByText("n3: down").waitFor();
  await page
    .getByRole("table", { name: "Nodes" })
    .getByRole("row", { name: /^n3 unreachable/ })
    .waitFor();
  assert.deepEqual(await auditPage(page), []);
});
