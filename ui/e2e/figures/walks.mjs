// Interaction counts for delivering a first message, and for diagnosing and fixing failures.
import { setUp, visitor } from "../browser.mjs";
import { startNode } from "../node.mjs";
import { startOpenSearch } from "../opensearch.mjs";
import { startPostgres } from "../postgres.mjs";
import { becomes, byKeyboard, byMouse, byTemplate } from "../walks.mjs";
import { alerted, causeOfLetters, causeOfStall, FLAGS } from "../walks/alert.mjs";
import { correctAll, refusedOrders } from "../walks/letters.mjs";
import { ORDERS, toPostgres } from "../walks/postgres.mjs";
import { found, PARCELS, toSearch } from "../walks/search.mjs";
import { pace } from "./report.mjs";

/** Measures each scenario, starting from an empty node. */
export async function walks(report, browser) {
  await first(report, browser);
  await table(report, browser);
  await letters(report, browser);
  await search(report, browser);
  await alert(report, browser);
}

async function letters(report, browser) {
  const count = pace.quick ? 2_000 : 50_000;
  const node = await startNode();
  let service;
  try {
    const page = await visitor(browser, node);
    await setUp(page, node);
    service = await refusedOrders(page, node, count);
    const name = `${count.toLocaleString("en")} dead letters mended`;
    const done = await correctAll(page);
    await becomes(node, () => service.taken.filter(({ total }) => total !== undefined).length, count);
    report.add("interactions", name, "", done, 8);
    await page.context().close();
  } finally {
    await node.stop();
    service?.close();
  }
}

async function table(report, browser) {
  const server = await startPostgres();
  const node = await startNode();
  try {
    server.sql(ORDERS);
    const page = await visitor(browser, node);
    await setUp(page, node);
    report.add("interactions", "webhook to ten columns", "", await toPostgres(page, server.url()), 25);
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
    const page = await visitor(browser, node);
    await setUp(page, node);
    const count = await toSearch(page, from.url(), to.url);
    from.sql("UPDATE parcels SET city = 'Ulm' WHERE id = 1");
    await found(to, "parcels", "Ulm", [{ id: 1, city: "Ulm" }]);
    report.add("interactions", "PostgreSQL to a search index", "", count, 25);
    await page.context().close();
  } finally {
    await node.stop();
    for (const server of servers) await server.stop();
  }
}

async function alert(report, browser) {
  const node = await startNode({ flags: FLAGS });
  try {
    const page = await visitor(browser, node);
    await setUp(page, node);
    const links = await alerted(page, node);
    report.add("interactions", "alert to sink that is away", "", await causeOfStall(page, links), 2);
    report.add("interactions", "alert to sink that refuses", "", await causeOfLetters(page, links), 2);
    await page.context().close();
  } finally {
    await node.stop();
  }
}

async function first(report, browser) {
  const node = await startNode();
  try {
    const page = await visitor(browser, node);
    await setUp(page, node);
    report.add("interactions", "first message, by template", "", await byTemplate(page), 4);
    report.add("interactions", "to a file, by mouse", "", await byMouse(page), 15);
    report.add("interactions", "to a file, by keyboard", "", await byKeyboard(page), 15);
    await page.context().close();
  } finally {
    await node.stop();
  }
}
