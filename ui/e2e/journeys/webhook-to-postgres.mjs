// A new user's path from an empty list to a row in PostgreSQL: webhook, filter and ten typed columns.
import { openPage } from "../fixtures/browser.mjs";
import { countingUser } from "./counting-user.mjs";
import { waitForFocus } from "./first-message.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
/** A field of the step's sample message. */
const field = (page, name) =>
  page
    .getByRole("region", { name: /^Message fields/ })
    .getByRole("button", { name: new RegExp(`^${name} `) });
const paletteItem = (page, name) => page.locator(".palette").getByRole("button", { name }).first();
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

/**
 * Uses a sample message to build and name a workflow that writes paid orders to a new `orders` table at
 * `url`, then sends the sample. Returns the interactions.
 */
export async function buildWebhookToPostgres(page, url) {
  await openPage(page, "/workflows");
  const user = countingUser(page);
  await user.click(button(page, "Create workflow"));
  await user.click(page.getByRole("menuitem", { name: "From scratch" }));
  await user.click(option(page, /^Webhook/));
  await user.click(button(page, "Edit message"));
  await user.paste(JSON.stringify(ORDER));
  await user.click(paletteItem(page, /^Filter(?! and route)/));
  await user.click(field(page, "status"));
  await user.click(button(page, "Add after filter"));
  await user.click(option(page, /^PostgreSQL/));
  await page.waitForFunction(() => document.activeElement?.id === "/config/host");
  await user.paste(url);
  await user.fill(page.getByRole("textbox", { name: "Table", exact: true }), "orders");
  await user.click(button(page, "Infer columns from message"));
  await user.see(page.getByLabel("Type: note"));
  await user.click(button(page, "Publish"));
  await waitForFocus(page, "[role=dialog] input");
  await user.fill(page.getByRole("dialog").getByLabel("Name"), "Paid orders");
  await user.click(button(page, "Publish and start"));
  await user.click(button(page, "Send test message"));
  await user.see(page.getByTestId("accepted").locator('[data-delivery="delivered"]'));
  return user.steps();
}
