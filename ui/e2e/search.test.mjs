// PostgreSQL CDC into a search index, with real servers on both sides and interaction counts.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, setUp, visitor } from "./browser.mjs";
import { startNode } from "./node.mjs";
import { startOpenSearch } from "./opensearch.mjs";
import { startPostgres } from "./postgres.mjs";
import { found, PARCELS, toSearch } from "./walks/search.mjs";

let node, browser, page, server, search;
before(async () => {
  server = await startPostgres();
  server.sql(PARCELS);
  search = await startOpenSearch();
  node = await startNode();
  browser = await launch();
  page = await visitor(browser, node);
  await setUp(page, node);
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await search?.stop();
  await server?.stop();
});

test("replicates a changed row to a search index in at most 25 interactions", async () => {
  const count = await toSearch(page, server.url(), search.url);
  await found(search, "parcels", "Bonn", [{ id: 1, city: "Bonn" }]);
  server.sql("UPDATE parcels SET city = 'Ulm' WHERE id = 1; DELETE FROM parcels WHERE id = 2");
  await found(search, "parcels", "Ulm", [{ id: 1, city: "Ulm" }]);
  await found(search, "parcels", "Bonn", []);
  await found(search, "parcels", "Köln", []);
  assert.ok(count <= 25, `${count} interactions`);
});
