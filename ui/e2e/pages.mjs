// Every page, dialog, menu, panel and dropdown. Add a line here for each new one.
import { readFileSync } from "node:fs";
import { PASSWORD } from "./fixtures/browser.mjs";

const button =
  (name, exact = false) =>
  async (page) => {
    await page.getByRole("button", { name, exact }).first().click();
  };
const menuItem = (name) => async (page) => {
  await page.getByRole("menuitem", { name }).click();
};
const press = (press) => (page) => page.keyboard.press(press);
const checkbox = (name) => async (page) => {
  await page.getByRole("checkbox", { name }).first().click();
};
const openSelect = (label) => async (page) => {
  await page.getByRole("combobox", { name: label }).first().click();
};
/** Checks only the element that opened. The page behind it has its own entry. */
const waitForRole = (role) =>
  Object.assign((page) => page.getByRole(role).first().waitFor(), { within: `[role=${role}]` });
const dialog = waitForRole("dialog");
const menu = waitForRole("menu");
const options = waitForRole("listbox");

const setUpTwoFactor = async (page) => {
  const section = page.getByRole("region", { name: "Two-factor authentication" });
  await section.getByLabel("Confirm your password").fill(PASSWORD);
  await section.getByRole("button", { name: "Set up" }).click();
  await section.getByRole("img").waitFor();
};

/** Logged-out pages. */
export const PUBLIC_PAGES = ["/login", "/setup"];

/** Each page with its steps, in order. `deadLetter` is a dead letter of `payments`, as `NODE/NUMBER`. */
export const listPages = ({ deadLetter }) =>
  entries(deadLetter).map(([path, ...steps]) => ({
    path,
    within: steps.at(-1)?.within,
    async open(page) {
      for (const step of steps) await step(page);
    },
  }));

const entries = (deadLetter) => [
  ["/"],
  ["/", press("Control+k"), dialog],
  ["/", press("Shift+?"), dialog],
  ["/", button(/Administrator/), dialog],

  ["/workflows"],
  ["/workflows?search=no-such-workflow"],
  ["/workflows", button("Create workflow"), menu],
  ["/workflows", button("Create workflow"), menuItem(/Browse all templates/), dialog],
  ["/workflows", button("Create workflow"), menuItem(/Webhook → file/), dialog],
  ["/workflows", button("Create workflow"), menuItem(/PostgreSQL or MySQL → SQL database/), dialog],
  [
    "/workflows",
    button("Create workflow"),
    menuItem(/Kafka or another broker → SQL database/),
    button("Other settings"),
    dialog,
  ],
  ["/workflows", button("More actions for clicks"), menu],
  ["/workflows", button("More actions for returns"), menuItem("Delete"), dialog],
  ["/workflows", button("Start returns"), dialog],
  ["/workflows", button("Stop clicks"), dialog],
  ["/workflows", checkbox("Select clicks"), button("Delete", true), dialog],
  ["/workflows", checkbox("Select clicks"), button("Tags", true), dialog],
  ["/workflows?tag=no-such-tag&active=true"],
  ["/workflows", openSelect("All tags"), options],
  ["/workflows/import"],

  ["/workflows/payments"],
  ["/workflows/payments", button("Edit tags"), dialog],
  ["/workflows/payments?view=table"],
  ["/workflows/returns"],
  ["/workflows/nightly-export"],
  ["/workflows/support-tickets?node=to-desk"],
  ["/workflows/clicks?edge=in-real"],
  [`/workflows/payments?journey=${deadLetter.replace("/", ":")}`],
  ["/workflows/payments?tab=messages"],
  ["/workflows/payments?tab=tables"],
  ["/workflows/payments?tab=tables", button("Verify all"), dialog],
  ["/workflows/payments?tab=metrics&range=12h"],
  ["/workflows/shipments?tab=versions"],
  ["/workflows/shipments?tab=versions", button(/^Compare v1/)],
  ["/workflows/shipments?tab=versions", button(/^Roll back to v1/), dialog],
  ["/workflows/shipments?tab=text"],

  ["/workflows/-new"],
  ["/workflows/shipments/edit"],
  ["/workflows/shipments/edit?node=price"],
  ["/workflows/shipments/edit?node=in"],
  ["/workflows/shipments/edit?node=to-file", button(/^Advanced/)],
  ["/workflows/shipments/edit?edge=in-price"],
  ["/workflows/shipments/edit?settings=true"],
  ["/workflows/shipments/edit?view=text"],
  ["/workflows/shipments/edit", button(/1 warning/), dialog],
  ["/workflows/shipments/edit?node=price", button("Add after price"), options],
  ["/workflows/shipments/edit", button("Publish", true), dialog],
  ["/workflows/clicks/edit?node=real", button(/^Advanced/)],

  ["/connections"],
  ["/connections", button("Create connection"), dialog],
  ["/sources"],
  ["/sources/-new"],
  ...["file", "webhook", "graphql", "grpc", "generator", "postgres_cdc"].map((kind) => [
    `/sources/-new?type=${kind}`,
  ]),
  ["/sources/payments-in"],
  ["/sources/payments-in", button("Delete", true), dialog],
  ["/sinks"],
  ["/sinks?type=file&favourite=true"],
  ["/sinks", checkbox("Select payments-ledger"), button("Delete", true), dialog],
  ["/sinks/-new"],
  ...["file", "http", "postgres", "mysql", "stdout"].map((kind) => [
    `/sinks/-new?type=${kind}`,
    button("Delivery"),
  ]),
  ["/sinks/payments-ledger"],

  ["/schemas"],
  ["/schemas", button("Create schema"), dialog],
  ["/schemas/payment"],
  ["/schemas/payment", button("New version"), dialog],
  ["/schemas/payment", button("Delete", true), dialog],

  ["/dead-letters"],
  ["/dead-letters?workflow=payments"],
  ["/dead-letters?workflow=payments", openSelect("Failed step"), options],
  ["/dead-letters?workflow=payments", button("Replay all"), dialog],
  ["/dead-letters?workflow=payments", button("Discard all"), dialog],
  [`/dead-letters?workflow=payments&open=${encodeURIComponent(deadLetter)}`, dialog],

  ["/alerts"],
  ["/cluster"],
  ["/cluster", button("Register worker"), dialog],
  ["/logs"],
  ["/logs", openSelect("Level"), options],
  ["/audit"],
  ["/audit", button("Details")],
  ["/errors/HMD-0001"],

  ["/people"],
  ...["add", "change&who=edda", "password&who=edda", "remove&who=edda"].map((openPage) => [
    `/people?open=${openPage}`,
    dialog,
  ]),
  ["/settings"],
  ...["add", "change&name=mail.password", "change&name=mail.server", "remove&name=mail.server"].map(
    (openPage) => [`/settings?open=${openPage}`, dialog],
  ),
  ["/profile"],
  ["/profile", setUpTwoFactor],
  ["/profile", button("Create token"), dialog],
  ["/profile", button("Revoke deploys"), dialog],
  ["/profile", button("Log out everywhere"), dialog],
];

/** The UI's route patterns, such as `/workflows/$id`. */
export function routes() {
  const router = readFileSync(new URL("../src/app/router.tsx", import.meta.url), "utf8");
  const found = router.matchAll(/(?:path: |Route\()"(\/[^"]*)"/g);
  return [...new Set([...found].map(([, path]) => path))];
}

/** Whether a route matches a URL. */
export function matchesRoute(route, url) {
  const pattern = route.replaceAll(/\$\w+/g, "(?!-new|import$)[^/]+");
  return new RegExp(`^${pattern}$`).test(url.split("?")[0]);
}
