// Two-factor authentication and single sign-on.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { after, before, test } from "node:test";
import {
  PASSWORD,
  apiRequest,
  launchBrowser,
  logIn,
  openPage,
  completeSetup,
  newPage,
} from "./fixtures/browser.mjs";
import { startProvider } from "./fixtures/oidc-provider.mjs";
import { startNode } from "./fixtures/node.mjs";

let node, browser, page, provider;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
  provider = await startProvider(node, { Ann: ["operators"], admin: ["operators"] });
});
after(async () => {
  await browser?.close();
  await node?.stop();
  provider?.close();
});

/** The TOTP code for a base32 secret (RFC 6238). */
function codeOf(secret, step) {
  const bits = [...secret].map((c) =>
    "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(c).toString(2).padStart(5, "0"),
  );
  const key = Buffer.from(
    bits
      .join("")
      .match(/.{8}/g)
      .map((byte) => Number.parseInt(byte, 2)),
  );
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(step));
  const digest = createHmac("sha1", key).update(counter).digest();
  const number = digest.readUInt32BE(digest.at(-1) & 15) & 0x7fffffff;
  return String(number % 1_000_000).padStart(6, "0");
}
const step = () => Math.floor(Date.now() / 30_000);

test("two-factor authentication requires a code in addition to the password", async () => {
  await openPage(page, "/profile");
  const section = page.getByRole("region", { name: "Two-factor authentication" });
  await section.getByLabel("Confirm your password").fill(PASSWORD);
  await section.getByRole("button", { name: "Set up" }).click();
  const secret = await section.locator("code").textContent();
  const first = step();
  await section.getByLabel("Authentication code").fill(codeOf(secret, first));
  await section.getByRole("button", { name: "Confirm" }).click();
  await section.getByRole("button", { name: "I have saved them" }).waitFor();
  const recoveryCodes = (await section.locator("pre").textContent()).split("\n");
  assert.equal(recoveryCodes.length, 8);
  const other = await newPage(browser, node);
  await other.goto("/login");
  await logIn(other, "admin");
  const code = other.getByRole("textbox", { name: "Authentication code" });
  // A code works only once, so use the next one, which clock skew allows.
  await code.fill(codeOf(secret, first));
  await other.getByRole("button", { name: "Log in", exact: true }).click();
  await other.getByText("has already been used").first().waitFor();
  await code.fill(codeOf(secret, first + 1));
  await other.getByRole("button", { name: "Log in", exact: true }).click();
  await other.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  await other.context().close();
  const again = await newPage(browser, node);
  await again.goto("/login");
  await logIn(again, "admin");
  await again.getByRole("textbox", { name: "Authentication code" }).fill(recoveryCodes[0]);
  await again.getByRole("button", { name: "Log in", exact: true }).click();
  await again.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  await again.context().close();
});

/** Logs in through the provider with a name. */
async function logInWithSso(name) {
  const ssoPage = await newPage(browser, node);
  await ssoPage.goto("/login?to=%2Fworkflows");
  await ssoPage.getByRole("link", { name: "Log in with Example" }).click();
  await ssoPage.locator('input[name="login"]').fill(name);
  await ssoPage.locator('input[name="password"]').fill("anything");
  await ssoPage.getByRole("button", { name: "Sign-in" }).click();
  await ssoPage.getByRole("button", { name: "Continue" }).click();
  return ssoPage;
}

test("single sign-on maps a group to its role and returns to the requested page", async () => {
  await apiRequest(page, "PUT", "/api/settings/oidc", { value: provider.setting });
  const shown = await apiRequest(page, "GET", "/api/settings/oidc");
  assert.deepEqual(shown.value.client_secret, { $secret: "set" });
  const ann = await logInWithSso("Ann");
  await ann.getByRole("heading", { name: "Workflows", level: 1 }).waitFor();
  const me = await ann.evaluate(async () => (await fetch("/api/me")).json());
  assert.deepEqual([me.username, me.role], ["ann", "Editor"]);
  await ann.context().close();
});

test("single sign-on rejects users without a mapped group or with a conflicting name", async () => {
  const unmapped = await logInWithSso("Mallory");
  await unmapped.getByText("none of your groups is mapped to a role").waitFor();
  await unmapped.context().close();
  const nameClash = await logInWithSso("admin");
  await nameClash.getByText("is not linked to your identity at this provider").waitFor();
  await nameClash.context().close();
});
