// A new user's paths from an empty workflow list to a message in a file.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { openPage } from "../fixtures/browser.mjs";
import { countingUser } from "./counting-user.mjs";
import { waitFor } from "../fixtures/wait.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const option = (page, name) => page.getByRole("option", { name }).first();

/** Waits until an element that matches the selector has focus. */
export const waitForFocus = (page, selector) =>
  page.waitForFunction((query) => document.activeElement?.matches(query), selector);

/** The messages in one of the node's files. */
export function messages(node, name) {
  const file = join(node.directory, name);
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line));
}

/** Waits until `read` returns the expected value. On timeout, shows the node's log. */
export async function expectEventually(node, read, expected) {
  let actual;
  await waitFor(
    () => `${JSON.stringify(expected)}; last read: ${JSON.stringify(actual)}\n${node.log()}`,
    () => {
      try {
        actual = read();
      } catch (error) {
        actual = String(error);
      }
      return isDeepStrictEqual(actual, expected);
    },
  );
}

/** Waits until the test message is accepted and the sink confirms it. */
async function waitForDelivery(page, sink) {
  await page.getByTestId("accepted").locator(`[data-sink="${sink}"][data-delivery="delivered"]`).waitFor();
}

/** Uses a template to write to `data/webhook-to-file.ndjson`. Returns the interaction count. */
export async function buildFromTemplate(page) {
  await openPage(page, "/");
  const user = countingUser(page);
  await user.click(page.getByRole("link", { name: "Create your first workflow" }));
  await user.click(page.getByRole("button", { name: /Webhook → file/ }));
  await user.click(button(page, "Create and start"));
  await user.click(button(page, "Send test message"));
  await waitForDelivery(page, "webhook-to-file-out");
  return user.count();
}

/**
 * Builds a workflow by mouse that sets one field and writes to `data/workflow.ndjson`. Returns the
 * interaction count.
 */
export async function buildByMouse(page) {
  await openPage(page, "/workflows");
  const user = countingUser(page);
  await user.click(button(page, "Create workflow"));
  await user.click(page.getByRole("menuitem", { name: "From scratch" }));
  await user.click(option(page, /^Webhook/));
  await user.click(page.getByRole("button", { name: "Add after webhook" }));
  await user.click(option(page, /^Set fields/));
  await waitForFocus(page, "aside input");
  await user.type("seen");
  await user.click(page.getByLabel("Value"));
  await user.type("true");
  await user.click(page.getByRole("button", { name: "Add after mapping" }));
  await user.click(option(page, /^File/));
  await page.getByText("data/workflow.ndjson").first().waitFor();
  await user.click(button(page, "Publish"));
  await user.click(button(page, "Publish and start"));
  await user.click(button(page, "Send test message"));
  await waitForDelivery(page, "workflow-file");
  return user.count();
}

/**
 * Like `buildByMouse`, and run after it, but by keyboard and to `data/workflow-2.ndjson`. Returns the interaction
 * count.
 */
export async function buildByKeyboard(page) {
  await openPage(page, "/workflows");
  const user = countingUser(page);
  await user.press("n");
  await option(page, /^Webhook/).waitFor();
  await waitForFocus(page, "input");
  await user.press("Enter");
  await waitForFocus(page, '[data-id="webhook"]');
  await user.press("+");
  await option(page, /^Set fields/).waitFor();
  await user.press("Enter");
  await waitForFocus(page, "aside input");
  await user.type("seen");
  await user.press("Tab");
  await user.type("true");
  await user.press("Escape");
  await waitForFocus(page, '[data-id="mapping"]');
  await user.press("+");
  await option(page, /^Set fields/).waitFor();
  await user.type("file");
  await user.press("Enter");
  await waitForFocus(page, '[data-id="file"]');
  await page.getByText("data/workflow-2.ndjson").first().waitFor();
  await user.press("Control+Enter");
  await page.getByRole("dialog").waitFor();
  await waitForFocus(page, "[data-autofocus]");
  await user.press("Enter");
  await page.waitForFunction(() => document.activeElement?.textContent === "Send test message");
  await page.getByTestId("facts").getByText("Running").waitFor();
  await user.press("Enter");
  await waitForDelivery(page, "workflow-2-file");
  return user.count();
}
