// Each role's navigation and access errors.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  createUser,
  apiRequest,
  launchBrowser,
  logIn,
  openPage,
  completeSetup,
  waitForIdle,
  newPage,
} from "./fixtures/browser.mjs";
import { LONG } from "./fixtures/long.mjs";
import { startNode } from "./fixtures/node.mjs";

/**
 * The operation required for each page. Duplicated here on purpose, so that a mistake in the UI is caught.
 */
const REQUIRED_OPERATIONS = {
  Dashboard: "listWorkflows",
  Workflows: "listWorkflows",
  Sources: "listSources",
  Sinks: "listSinks",
  Connections: "listConnections",
  Schemas: "listSchemas",
  "Dead letters": "listDeadLetters",
  Alerts: "listAlerts",
  Cluster: "getCluster",
  Logs: "listLogs",
  "Audit Logs": "listAudit",
  Users: "listUsers",
  Settings: "listSettings",
};
const ADMIN_PAGES = ["Audit Logs", "Users", "Settings"];

let node, browser, admin;
before(async () => {
  node = await startNode();
  browser = await launchBrowser();
  admin = await newPage(browser, node);
  await completeSetup(admin, node);
  await createUser(admin, "vera", "Viewer");
  await createUser(admin, "edda", "Editor");
});
after(async () => {
  await browser?.close();
  await node?.stop();
});

async function loggedIn(name) {
  const page = await newPage(browser, node);
  await page.goto("/login");
  await logIn(page, name);
  await page.getByRole("heading", { name: "Dashboard", level: 1 }).waitFor();
  return page;
}

const ROLES = ["Viewer", "Editor", "Administrator"];

/** The minimum role of each operation, from the OpenAPI document. */
async function listOperations(page) {
  const { paths } = await apiRequest(page, "GET", "/api/openapi.json");
  const operations = Object.values(paths).flatMap((path) => Object.values(path));
  return operations.filter((entry) => ROLES.includes(entry["x-role"]));
}

for (const [name, role] of [
  ["admin", "Administrator"],
  ["edda", "Editor"],
  ["vera", "Viewer"],
]) {
  test(`the ${role} role can use exactly its permitted operations`, async () => {
    const page = await loggedIn(name);
    const { capabilities, csrf_token } = await apiRequest(page, "GET", "/api/me");
    const operations = await listOperations(page);
    const [allowed, denied] = [true, false].map((isAllowed) =>
      operations.filter((entry) => ROLES.indexOf(entry["x-role"]) <= ROLES.indexOf(role) === isAllowed),
    );
    const known = new Set(operations.map((entry) => entry.operationId));
    assert.deepEqual(
      capabilities.filter((entry) => known.has(entry)).toSorted(),
      allowed.map((entry) => entry.operationId).toSorted(),
    );
    const { paths } = await apiRequest(page, "GET", "/api/openapi.json");
    for (const [path, operations] of Object.entries(paths))
      for (const [method, { operationId }] of Object.entries(operations)) {
        if (!denied.some((entry) => entry.operationId === operationId)) continue;
        const address = path.replaceAll(/\{\w+\}/g, "1");
        const response = await page.request.fetch(address, {
          method,
          headers: { "X-CSRF-Token": csrf_token, "If-Match": '"1"' },
          data: {},
        });
        assert.equal(response.status(), 403, `${role}: ${operationId}`);
      }
    await page.context().close();
  });

  test(`the ${role} role's navigation matches its capabilities`, async () => {
    const page = await loggedIn(name);
    const { capabilities } = await apiRequest(page, "GET", "/api/me");
    const expected = Object.keys(REQUIRED_OPERATIONS).filter((label) =>
      capabilities.includes(REQUIRED_OPERATIONS[label]),
    );
    const shown = await page.getByRole("navigation").getByRole("link").allTextContents();
    assert.deepEqual(shown, expected);
    for (const label of ADMIN_PAGES) assert.equal(shown.includes(label), role === "Administrator", label);
    await page.context().close();
  });
}

test("a forbidden page shows the required role", async () => {
  const page = await loggedIn("vera");
  for (const path of ["/people", "/settings"]) {
    await openPage(page, path);
    await page.getByText("You need the Administrator role.").waitFor();
  }
  await page.context().close();
});

test("every navigation link leads to a page", LONG, async () => {
  const links = admin.getByRole("navigation").getByRole("link");
  const found = await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")));
  const missing = [];
  for (const path of found) if (!(await openPage(admin, path))) missing.push(path);
  assert.deepEqual(missing, []);
});

test("an empty dashboard tells a Viewer who can create workflows", async () => {
  const page = await loggedIn("vera");
  await waitForIdle(page);
  await page.getByText("Ask a user with the Editor role to create one.").waitFor();
  assert.equal(await page.getByRole("link", { name: "Create your first workflow" }).count(), 0);
  await page.context().close();
});
