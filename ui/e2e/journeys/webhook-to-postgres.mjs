// A new user's path from an empty list to a row in PostgreSQL: webhook, filter, mapping and ten columns.
import { openPage } from "../fixtures/browser.mjs";
import { countingUser } from "./counting-user.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
/** A field of the step's sample message. */
const field = (page, name) =>
  page
    .getByRole("region", { name: /^Message fields/ })
    .getByRole("button", { name: new RegExp(`^${name} `) });
const option = (page, name) => page.getByRole("option", { name }).first();

/** An example order. */
export const ORDER = {
  id: 7,
  name: "Ann",
  email: "ann@example.com",
  amount: 12.5,
  currency: "NOK",
  status: "paid",
  created_at: "2026-12-20T10:00:00Z",
  country: "NO",
  quantity: 3,
  note: "by the door",
};

/** The target table. */
export const ORDERS = `CREATE TABLE orders (id bigint PRIMARY KEY, name text, email text, amount numeric(12,2), currency text,
  status text, created_at timestamptz, country text, quantity integer, note text)`;

/**
 * Uses a sample message to build a workflow that writes paid orders, in euros, to the `orders` table at
 * `url`, then sends the sample. Returns the interaction count.
 */
export async function buildWebhookToPostgres(page, url) {
  await openPage(page, "/workflows");
  const user = countingUser(page);
  await user.click(button(page, "Create workflow"));
  await user.click(page.getByRole("menuitem", { name: "From scratch" }));
  await user.click(option(page, /^Webhook/));
  await user.click(button(page, "Edit message"));
  await user.type(JSON.stringify(ORDER));
  await user.click(button(page, "Add after webhook"));
  await user.click(option(page, /^Filter/));
  await user.click(field(page, "status"));
  await user.click(button(page, "Add after filter"));
  await user.click(option(page, /^Set fields/));
  await user.click(field(page, "currency"));
  await user.type("EUR");
  await user.click(button(page, "Add after mapping"));
  await user.click(option(page, /^PostgreSQL/));
  await page.waitForFunction(() => document.activeElement?.id === "/config/connection_string");
  await user.type(url);
  await user.click(button(page, "Select table"));
  await user.click(option(page, /^orders/));
  await user.click(button(page, "Infer columns from message"));
  await page.getByLabel("Target column for note").waitFor();
  await user.click(button(page, "Save"));
  await page.getByRole("button", { name: /^Settings for/ }).waitFor();
  await user.click(button(page, "Publish"));
  await user.click(button(page, "Publish and start"));
  await user.click(button(page, "Send test message"));
  await page.getByTestId("accepted").locator('[data-delivery="delivered"]').waitFor();
  return user.count();
}
