// Seed data: a shop's workflows, some of them failing, plus dead letters, versions, users and settings.
import { ask, PASSWORD } from "./browser.mjs";
import { fleet, payment, refusingService, STOPPED, takingService } from "./fleet.mjs";

const delivers = `workflow:
  id: orders
  name: Orders to a file
  acknowledge: durable
  nodes:
    - { id: in, type: source, ref_id: orders-webhook }
    - { id: out, type: sink, ref_id: orders-file }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - { id: orders-webhook, name: Orders, type: webhook, config: { path: orders } }
sinks:
  - { id: orders-file, name: Orders as lines of JSON, type: file, config: { filename: orders.ndjson } }
`;

/** Nothing listens at this sink's address. */
const stalls = `workflow:
  id: invoices-to-a-service-that-is-away
  name: Invoices
  acknowledge: durable
  nodes:
    - { id: in, type: source, ref_id: invoices-webhook }
    - { id: out, type: sink, ref_id: invoices-http }
  edges:
    - { id: in-out, source_id: in, target_id: out }
sources:
  - { id: invoices-webhook, name: Invoices, type: webhook, config: { path: invoices } }
sinks:
  - { id: invoices-http, name: Accounting, type: http, config: { url: "http://127.0.0.1:9/invoices" } }
`;

export const WORKFLOWS = { "orders.yaml": delivers, "invoices.yaml": stalls };

const PEOPLE = [
  ["edda", "Editor", "Edda Sørensen", "edda@shop.example"],
  ["vera.of-a-very-long-name-that-has-to-break", "Viewer", "Vera", ""],
  ["mehmet", "Editor", "Mehmet Yılmaz", "mehmet@shop.example"],
  ["on-call", "Editor", "Whoever is on call", "night@shop.example"],
  ["ines", "Administrator", "Inês Figueiredo", "ines@shop.example"],
];

/** Sends messages like an external client. */
export async function post(node, path, bodies) {
  for (const body of bodies) {
    const headers = { "Content-Type": "application/json" };
    const answer = await fetch(`${node.origin}/api/webhooks/${path}`, { method: "POST", headers, body });
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  }
}

const numbered = (count) => Array.from({ length: count }, (_, number) => JSON.stringify({ number }));

/** Waits until a workflow's status satisfies a predicate. */
export async function until(page, id, holds, patienceMs = 60_000) {
  const end = Date.now() + patienceMs;
  for (;;) {
    const { status } = await ask(page, "GET", `/api/workflows/${id}`);
    if (status && holds(status)) return status;
    if (Date.now() > end) throw new Error(`${id} does not come to it: ${JSON.stringify(status)}`);
    await page.waitForTimeout(200);
  }
}

async function fill(page, node) {
  const leaving = await takingService();
  const bundles = fleet({ refusing: (await refusingService()).url, leaving: leaving.url });
  for (const bundle of bundles) {
    await ask(page, "POST", "/api/workflows/import", bundle);
    const { id } = bundle.workflow;
    if (!STOPPED.includes(id)) await ask(page, "POST", `/api/workflows/${id}/start`);
  }
  for (const id of ["payments", "shipments", "customer-changes", "support-tickets"])
    await until(page, id, (status) => status.state === "running");
  leaving.close();
  await post(
    node,
    "payments",
    Array.from({ length: 150 }, (_, at) => payment(at)),
  );
  await post(node, "shipments", [...numbered(6), ...Array.from({ length: 7 }, () => "no JSON at all")]);
  await post(node, "customer-changes", numbered(40));
  await post(node, "support", numbered(12));
  await until(page, "payments", (status) => status.dead_letters > 50 && status.sinks[0].backlog === 0);
  return bundles;
}

/** Creates some version history. */
async function change(page, bundle) {
  for (const [at, name] of ["Shipments of the shop", "Shipments"].entries()) {
    const workflow = { ...bundle.workflow, name: `${name} ${at}` };
    await ask(page, "POST", "/api/workflows/import?replace=true", { ...bundle, workflow });
  }
}

/** Seeds the node where `page` is logged in as an administrator. */
export async function furnish(page, node) {
  for (const [username, role, full_name, email] of PEOPLE)
    await ask(page, "POST", "/api/users", { username, password: PASSWORD, role, full_name, email });
  await ask(page, "POST", "/api/tokens", { name: "deploys", role: "Editor", expires_in_days: 90 });
  await ask(page, "POST", "/api/tokens", { name: "grafana", role: "Viewer", expires_in_days: null });
  await ask(page, "PUT", "/api/settings/mail.server", { value: { host: "mail.example.org", port: 587 } });
  await ask(page, "PUT", "/api/settings/mail.password", { value: "not to be shown" });
  for (const amount of ["number", ["number", "string"]]) {
    const schema = { type: "object", required: ["amount"], properties: { amount: { type: amount } } };
    await ask(page, "POST", "/api/schemas", { name: "payment", type: "json", schema, owner: "Payments" });
  }
  await until(page, "orders", (status) => status.state === "running");
  await post(node, "orders", numbered(5));
  const [, shipments] = await fill(page, node);
  await change(page, shipments);
}
