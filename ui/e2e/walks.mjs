// A new user's paths from an empty workflow list to a message in a file.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { open } from "./browser.mjs";
import { person } from "./person.mjs";

const button = (page, name) => page.getByRole("button", { name, exact: true });
const option = (page, name) => page.getByRole("option", { name }).first();

/** Waits until an element that matches the selector has focus. */
export const hasFocus = (page, selector) =>
  page.waitForFunction((wanted) => document.activeElement?.matches(wanted), selector);

/** The messages in one of the node's files. */
export function messages(node, name) {
  const file = join(node.directory, name);
  const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line));
}

/** Waits until `look` returns the expected value. On timeout, shows the node's log. */
export async function becomes(node, look, expected) {
  const deadline = Date.now() + 30_000;
  for (;;) {
    let found;
    try {
      found = look();
    } catch (error) {
      found = String(error);
    }
    if (isDeepStrictEqual(found, expected)) return;
    if (Date.now() > deadline) assert.deepEqual(found, expected, node.log());
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** Waits until the test message is accepted and the sink confirms it. */
async function arrived(page, sink) {
  await page.getByTestId("accepted").locator(`[data-sink="${sink}"][data-delivery="delivered"]`).waitFor();
}

/** Uses a template to write to `data/webhook-to-file.ndjson`. Returns the interaction count. */
export async function byTemplate(page) {
  await open(page, "/");
  const by = person(page);
  await by.click(page.getByRole("link", { name: "Create your first workflow" }));
  await by.click(page.getByRole("button", { name: /Webhook → file/ }));
  await by.click(button(page, "Create and start"));
  await by.click(button(page, "Send test message"));
  await arrived(page, "webhook-to-file-out");
  return by.count();
}

/**
 * Builds a workflow by mouse that sets one field and writes to `data/workflow.ndjson`. Returns the
 * interaction count.
 */
export async function byMouse(page) {
  await open(page, "/workflows");
  const by = person(page);
  await by.click(button(page, "Create workflow"));
  await by.click(page.getByRole("menuitem", { name: "From scratch" }));
  await by.click(option(page, /^Webhook/));
  await by.click(page.getByRole("button", { name: "Add after webhook" }));
  await by.click(option(page, /^Set fields/));
  await hasFocus(page, "aside input");
  await by.type("seen");
  await by.click(page.getByLabel("Value"));
  await by.type("true");
  await by.click(page.getByRole("button", { name: "Add after mapping" }));
  await by.click(option(page, /^File/));
  await page.getByText("data/workflow.ndjson").first().waitFor();
  await by.click(button(page, "Publish"));
  await by.click(button(page, "Publish and start"));
  await by.click(button(page, "Send test message"));
  await arrived(page, "workflow-file");
  return by.count();
}

/**
 * Like `byMouse`, and run after it, but by keyboard and to `data/workflow-2.ndjson`. Returns the interaction
 * count.
 */
export async function byKeyboard(page) {
  await open(page, "/workflows");
  const by = person(page);
  await by.key("n");
  await option(page, /^Webhook/).waitFor();
  await hasFocus(page, "input");
  await by.key("Enter");
  await hasFocus(page, '[data-id="webhook"]');
  await by.key("+");
  await option(page, /^Set fields/).waitFor();
  await by.key("Enter");
  await hasFocus(page, "aside input");
  await by.type("seen");
  await by.key("Tab");
  await by.type("true");
  await by.key("Escape");
  await hasFocus(page, '[data-id="mapping"]');
  await by.key("+");
  await option(page, /^Set fields/).waitFor();
  await by.type("file");
  await by.key("Enter");
  await hasFocus(page, '[data-id="file"]');
  await page.getByText("data/workflow-2.ndjson").first().waitFor();
  await by.key("Control+Enter");
  await page.getByRole("dialog").waitFor();
  await hasFocus(page, "[data-autofocus]");
  await by.key("Enter");
  await page.waitForFunction(() => document.activeElement?.textContent === "Send test message");
  await page.getByTestId("facts").getByText("Running").waitFor();
  await by.key("Enter");
  await arrived(page, "workflow-2-file");
  return by.count();
}
