// PostgreSQL CDC into a search index, with real servers on both sides and interaction counts.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launchBrowser, completeSetup, newPage } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { startOpenSearch } from "./fixtures/opensearch.mjs";
import { startPostgres } from "./fixtures/postgres.mjs";
import { expectSearchResults, PARCELS, buildPostgresToSearch } from "./journeys/postgres-to-search.mjs";

let node, browser, page, server, search;
before(async () => {
  server = await startPostgres();
  server.sql(PARCELS);
  search = await startOpenSearch();
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await search?.stop();
  await server?.stop();
});

test("replicates a changed row to a search index in at most 25 interactions", async () => {
  const count = await buildPostgresToSearch(page, server.url(), search.url);
  await expectSearchResults(search, "parcels", "Bonn", [{ id: 1, city: "Bonn" }]);
  server.sql("UPDATE parcels SET city = 'Ulm' WHERE id = 1; DELETE FROM parcels WHERE id = 2");
  await expectSearchResults(search, "parcels", "Ulm", [{ id: 1, city: "Ulm" }]);
  await expectSearchResults(search, "parcels", "Bonn", []);
  await expectSearchResults(search, "parcels", "Köln", []);
  assert.ok(count <= 25, `${count} interactions`);
});
