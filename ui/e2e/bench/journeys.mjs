// Interaction counts for delivering a first message, and for diagnosing and fixing failures.
import { completeSetup, newPage } from "../fixtures/browser.mjs";
import { startNode } from "../fixtures/node.mjs";
import { startOpenSearch } from "../fixtures/opensearch.mjs";
import { startPostgres } from "../fixtures/postgres.mjs";
import {
  expectEventually,
  buildByKeyboard,
  buildByMouse,
  buildFromTemplate,
} from "../journeys/first-message.mjs";
import {
  triggerAlerts,
  diagnoseRejectingSink,
  diagnoseUnreachableSink,
} from "../journeys/diagnose-alert.mjs";
import { fixAndReplayAll, seedRejectedOrders } from "../journeys/replay-dead-letters.mjs";
import { buildWebhookToPostgres } from "../journeys/webhook-to-postgres.mjs";
import { expectSearchResults, PARCELS, buildPostgresToSearch } from "../journeys/postgres-to-search.mjs";
import { options } from "./report.mjs";

/** Measures each scenario, starting from an empty node. */
export async function journeys(report, browser) {
  await firstMessage(report, browser);
  await webhookToPostgres(report, browser);
  await deadLetters(report, browser);
  await search(report, browser);
  await alert(report, browser);
}

async function deadLetters(report, browser) {
  const count = options.quick ? 2_000 : 50_000;
  const node = await startNode();
  let service;
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    service = await seedRejectedOrders(page, node, count);
    const name = `${count.toLocaleString("en")} dead letters fixed`;
    const interactions = await fixAndReplayAll(page);
    await expectEventually(
      node,
      () => service.received.filter(({ total }) => total !== undefined).length,
      count,
    );
    report.add("interactions", name, "", interactions, 8);
    await page.context().close();
  } finally {
    await node.stop();
    service?.close();
  }
}

async function webhookToPostgres(report, browser) {
  const server = await startPostgres();
  const node = await startNode();
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    report.add(
      "interactions",
      "webhook to ten columns",
      "",
      (await buildWebhookToPostgres(page, server.url())).length,
      18,
    );
    await page.context().close();
  } finally {
    await node.stop();
    await server.stop();
  }
}

async function search(report, browser) {
  const servers = [await startPostgres(), await startOpenSearch()];
  const [from, to] = servers;
  const node = await startNode();
  try {
    from.sql(PARCELS);
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    const count = await buildPostgresToSearch(page, from.url(), to.url);
    from.sql("UPDATE parcels SET city = 'Ulm' WHERE id = 1");
    await expectSearchResults(to, "parcels", "Ulm", [{ id: 1, city: "Ulm" }]);
    report.add("interactions", "PostgreSQL to a search index", "", count, 25);
    await page.context().close();
  } finally {
    await node.stop();
    for (const server of servers) await server.stop();
  }
}

async function alert(report, browser) {
  const node = await startNode();
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    const links = await triggerAlerts(page, node);
    report.add(
      "interactions",
      "alert to unreachable sink",
      "",
      await diagnoseUnreachableSink(page, links),
      2,
    );
    report.add("interactions", "alert to rejecting sink", "", await diagnoseRejectingSink(page, links), 2);
    await page.context().close();
  } finally {
    await node.stop();
  }
}

async function firstMessage(report, browser) {
  const node = await startNode();
  try {
    const page = await newPage(browser, node);
    await completeSetup(page, node);
    report.add("interactions", "first message, by template", "", await buildFromTemplate(page), 4);
    report.add("interactions", "to a file, by mouse", "", await buildByMouse(page), 15);
    report.add("interactions", "to a file, by keyboard", "", await buildByKeyboard(page), 15);
    await page.context().close();
  } finally {
    await node.stop();
  }
}
