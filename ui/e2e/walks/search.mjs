// A new user's path from an empty list to PostgreSQL changes in a search index.
import { open } from "../browser.mjs";
import { person } from "../person.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });

/** The source table, with two existing rows. */
export const PARCELS = `CREATE TABLE parcels (id int PRIMARY KEY, city text);
  INSERT INTO parcels VALUES (1, 'Bonn'), (2, 'Köln')`;

/**
 * Replicates `parcels` from the database URL `from` to the cluster at `to`. Returns the interaction count.
 */
export async function toSearch(page, from, to) {
  await open(page, "/workflows");
  const by = person(page);
  await by.click(button(page, "Create workflow"));
  await by.click(page.getByRole("menuitem", { name: "Database → search index" }));
  await page.waitForFunction(() => document.activeElement?.id === "/sources/config/host");
  await by.type(from);
  await by.click(button(page, "List tables"));
  await by.click(page.getByRole("option", { name: /^parcels/ }));
  await by.click(page.getByRole("group", { name: "Write to" }).getByLabel("Service URL"));
  await by.type(to);
  await by.click(button(page, "Validate and start"));
  // The server has no WAL retention limit, which produces a warning.
  await by.click(button(page, "Start anyway"));
  await page.waitForURL("**/workflows/database-to-search");
  return by.count();
}

/** Waits until a search for a word returns exactly these documents. */
export async function found(search, index, word, expected) {
  const end = Date.now() + 60_000;
  for (;;) {
    const documents = JSON.stringify(await search.find(index, word));
    if (documents === JSON.stringify(expected)) return;
    if (Date.now() > end) throw new Error(`${word} finds ${documents}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}
