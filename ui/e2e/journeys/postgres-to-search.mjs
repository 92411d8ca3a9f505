// A new user's path from an empty list to PostgreSQL changes in a search index.
import { openPage } from "../fixtures/browser.mjs";
import { countingUser } from "./counting-user.mjs";
import { waitFor } from "../fixtures/wait.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });

/** The source table, with two existing rows. */
export const PARCELS = `CREATE TABLE parcels (id int PRIMARY KEY, city text);
  INSERT INTO parcels VALUES (1, 'Bonn'), (2, 'Köln')`;

/**
 * Replicates `parcels` from the database URL `from` to the cluster at `to`. Returns the interaction count.
 */
export async function buildPostgresToSearch(page, from, to) {
  await openPage(page, "/workflows");
  const user = countingUser(page);
  await user.click(button(page, "Create workflow"));
  await user.click(page.getByRole("menuitem", { name: "PostgreSQL or MySQL → Elasticsearch" }));
  await page.waitForFunction(() => document.activeElement?.id === "/sources/config/host");
  await user.type(from);
  await user.click(button(page, "List tables"));
  await user.click(page.getByRole("option", { name: /^parcels/ }));
  await user.click(page.getByRole("group", { name: "Write to" }).getByLabel("Service URL"));
  await user.type(to);
  await user.click(button(page, "Validate and start"));
  // The server has no WAL retention limit, which produces a warning.
  await user.click(button(page, "Start anyway"));
  await page.waitForURL("**/workflows/database-to-search?tab=tables");
  return user.count();
}

/** Waits until a search for a word returns exactly these documents. */
export async function expectSearchResults(search, index, word, expected) {
  let documents;
  await waitFor(
    () => `the results for ${word}; last found: ${documents}`,
    async () => {
      documents = JSON.stringify(await search.find(index, word));
      return documents === JSON.stringify(expected);
    },
  );
}
