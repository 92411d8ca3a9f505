// Every page, dialog, menu, panel and dropdown. Add a line here for each new one.
import { readFileSync } from "node:fs";
import { PASSWORD } from "./browser.mjs";

const button =
  (name, exact = false) =>
  async (page) => {
    await page.getByRole("button", { name, exact }).first().click();
  };
const item = (name) => async (page) => {
  await page.getByRole("menuitem", { name }).click();
};
const keys = (keys) => (page) => page.keyboard.press(keys);
const tick = (name) => async (page) => {
  await page.getByRole("checkbox", { name }).first().click();
};
const list = (label) => async (page) => {
  await page.getByRole("combobox", { name: label }).first().click();
};
/** Checks only the element that opened. The page behind it has its own entry. */
const shown = (role) =>
  Object.assign((page) => page.getByRole(role).first().waitFor(), { within: `[role=${role}]` });
const dialog = shown("dialog");
const menu = shown("menu");
const options = shown("listbox");

const setUpFactor = async (page) => {
  const section = page.getByRole("region", { name: "Two-factor authentication" });
  await section.getByLabel("Confirm your password").fill(PASSWORD);
  await section.getByRole("button", { name: "Set up" }).click();
  await section.getByRole("img").waitFor();
};

/** Logged-out pages. */
export const OUTSIDE = ["/login", "/setup"];

/** Each page with its steps, in order. `letter` is a dead letter of `payments`, as `NODE/NUMBER`. */
export const placesOf = ({ letter }) =>
  all(letter).map(([path, ...steps]) => ({
    path,
    within: steps.at(-1)?.within,
    async open(page) {
      for (const step of steps) await step(page);
    },
  }));

const all = (letter) => [
  ["/"],
  ["/", keys("Control+k"), dialog],
  ["/", keys("Shift+?"), dialog],
  ["/", button(/Administrator/), dialog],

  ["/workflows"],
  ["/workflows?search=nothing-is-called-so"],
  ["/workflows", button("Create workflow"), menu],
  ["/workflows", button("Create workflow"), item(/Browse all templates/), dialog],
  ["/workflows", button("Create workflow"), item(/Webhook → file/), dialog],
  ["/workflows", button("Create workflow"), item(/Database → database/), dialog],
  ["/workflows", button("Create workflow"), item(/Broker → database/), button("Other settings"), dialog],
  ["/workflows", button("More actions for clicks"), menu],
  ["/workflows", button("More actions for returns"), item("Delete"), dialog],
  ["/workflows", button("Start returns"), dialog],
  ["/workflows", button("Stop clicks"), dialog],
  ["/workflows", tick("Select clicks"), button("Delete", true), dialog],
  ["/workflows", tick("Select clicks"), button("Tags", true), dialog],
  ["/workflows?tag=nobody-has-it&active=true"],
  ["/workflows", list("All tags"), options],
  ["/workflows/import"],

  ["/workflows/payments"],
  ["/workflows/payments", button("Edit tags"), dialog],
  ["/workflows/payments?view=table"],
  ["/workflows/returns"],
  ["/workflows/nightly-export"],
  ["/workflows/support-tickets?node=to-desk"],
  ["/workflows/clicks?edge=in-real"],
  [`/workflows/payments?journey=${letter.replace("/", ":")}`],
  ["/workflows/payments?tab=messages"],
  ["/workflows/payments?range=12h"],
  ["/workflows/shipments?tab=versions"],
  ["/workflows/shipments?tab=versions", button(/^Compare v1/)],
  ["/workflows/shipments?tab=versions", button(/^Roll back to v1/), dialog],
  ["/workflows/shipments?tab=text"],

  ["/workflows/-new"],
  ["/workflows/shipments/edit"],
  ["/workflows/shipments/edit?node=price"],
  ["/workflows/shipments/edit?node=in"],
  ["/workflows/shipments/edit?node=to-file", button(/^Settings for/)],
  ["/workflows/shipments/edit?edge=in-price"],
  ["/workflows/shipments/edit?settings=true"],
  ["/workflows/shipments/edit?view=text"],
  ["/workflows/shipments/edit", button(/1 warning/), dialog],
  ["/workflows/shipments/edit?node=price", button("Add after price"), options],
  ["/workflows/shipments/edit", button("Publish", true), dialog],
  ["/workflows/clicks/edit?node=real", button(/^Advanced settings/)],

  ["/sources"],
  ["/sources/-new"],
  ...["file", "webhook", "graphql", "grpc", "generator", "postgres_cdc"].map((kind) => [
    `/sources/-new?type=${kind}`,
  ]),
  ["/sources/payments-in"],
  ["/sources/payments-in", button("Delete", true), dialog],
  ["/sinks"],
  ["/sinks?type=file&favourite=true"],
  ["/sinks", tick("Select payments-ledger"), button("Delete", true), dialog],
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
  ["/dead-letters?workflow=payments", list("Failed at"), options],
  ["/dead-letters?workflow=payments", button("Replay all"), dialog],
  ["/dead-letters?workflow=payments", button("Discard all"), dialog],
  [`/dead-letters?workflow=payments&open=${encodeURIComponent(letter)}`, dialog],

  ["/alerts"],
  ["/cluster"],
  ["/logs"],
  ["/logs", list("Level"), options],
  ["/audit"],
  ["/audit", button("Details")],
  ["/errors/HMD-0001"],

  ["/people"],
  ...["add", "change&who=edda", "password&who=edda", "remove&who=edda"].map((open) => [
    `/people?open=${open}`,
    dialog,
  ]),
  ["/settings"],
  ...["add", "change&name=mail.password", "change&name=mail.server", "remove&name=mail.server"].map(
    (open) => [`/settings?open=${open}`, dialog],
  ),
  ["/profile"],
  ["/profile", setUpFactor],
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
export function leadsTo(route, address) {
  const pattern = route.replaceAll(/\$\w+/g, "(?!-new)[^/]+");
  return new RegExp(`^${pattern}$`).test(address.split("?")[0]);
}
