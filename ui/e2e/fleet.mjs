// Example workflows for a shop: most are healthy, some are stalled, and one has a sink that rejects messages.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const hook = (path, config = {}) => ({ type: "webhook", config: { path, ...config } });
const made = (rate, config = {}) => ({ type: "generator", config: { rate, size: 180, ...config } });
const file = (name, config = {}) => ({
  type: "file",
  config: { filename: `data/${name}.ndjson`, ...config },
});
const http = (url, beside = {}) => ({ type: "http", config: { url }, ...beside });

/** Dead-letters rejected messages quickly. */
const QUICK = { retry: { max_retries: 1, interval: "10ms" } };

/** A bundle with one source, one path, and one or more sinks. */
function bundle(id, name, source, sinks, middle) {
  const all = Object.entries(sinks);
  const way = middle ? [middle.id] : [];
  const last = way.at(-1) ?? "in";
  return {
    workflow: {
      id,
      name,
      tags: ["shop"],
      acknowledge: source.type === "webhook" ? "durable" : "delivered",
      nodes: [
        { id: "in", type: "source", ref_id: `${id}-in` },
        ...(middle ? [middle] : []),
        ...all.map(([sink]) => ({ id: `to-${sink}`, type: "sink", ref_id: `${id}-${sink}` })),
      ],
      edges: [
        ...way.map((node) => ({ id: `in-${node}`, source_id: "in", target_id: node })),
        ...all.map(([sink]) => ({ id: `${last}-${sink}`, source_id: last, target_id: `to-${sink}` })),
      ],
    },
    sources: [{ id: `${id}-in`, name: `${name}, as they come`, ...source }],
    sinks: all.map(([sink, config]) => ({ id: `${id}-${sink}`, name: `${name} → ${sink}`, ...config })),
  };
}

/**
 * All workflows. `refusing` is the URL of a service that rejects some messages, and `leaving` of one that
 * goes down.
 */
export function fleet({ refusing, leaving }) {
  const price = {
    id: "price",
    type: "mapping",
    config: { fields: { currency: "EUR", total: "source.amount" } },
  };
  const real = { id: "real", type: "filter", config: { field: "test", operator: "!=", value: "true" } };
  return [
    bundle("payments", "Payments", hook("payments"), { ledger: http(refusing, QUICK) }),
    bundle("shipments", "Shipments", hook("shipments"), { file: file("shipments") }, price),
    bundle("customer-changes", "Customer changes", hook("customer-changes"), {
      file: file("customers"),
      crm: http(leaving),
    }),
    bundle("clicks", "Clicks in the shop", made(40), { file: file("clicks") }, real),
    bundle("page-views", "Page views", made(24), { file: file("page-views") }),
    bundle("search-terms", "Search terms", made(7), { file: file("search-terms") }),
    bundle("stock-levels", "Stock levels", made(5), { file: file("stock-levels") }),
    bundle("warehouse-temperatures", "Warehouse temperatures", made(2), { file: file("temperatures") }),
    bundle("nightly-export", "Nightly export", made(0, { count: 500 }), { file: file("export") }),
    bundle("newsletter-signups", "Newsletter", hook("newsletter"), { file: file("newsletter") }),
    bundle("gift-cards", "Gift cards", hook("gift-cards"), { file: file("gift-cards") }),
    bundle("loyalty-points", "Loyalty points", made(8), { file: file("loyalty") }),
    bundle("support-tickets", "Support tickets", hook("support"), { desk: http(leaving) }),
    bundle("price-updates", "Price updates", made(4), { file: file("prices") }),
    bundle("returns", "Returns", hook("returns"), { file: file("returns") }),
    bundle("supplier-orders", "Orders to suppliers", hook("suppliers"), { file: file("suppliers") }),
    bundle("fraud-signals", "Signs of fraud", made(5), { file: file("fraud") }, real),
    bundle("legacy-import", "Import of the old shop", hook("legacy"), {
      disk: file("legacy", { filename: "/proc/nowhere/legacy.ndjson" }),
    }),
  ];
}

/** The workflows that are stopped or were never started. */
export const STOPPED = ["returns", "supplier-orders"];

/**
 * A service that rejects some payments for one of three reasons while `strict` is set. `taken` holds the
 * accepted bodies.
 */
export async function refusingService() {
  const service = { strict: true, taken: [] };
  const server = createServer((asked, answer) => {
    let body = "";
    asked.on("data", (part) => (body += part));
    asked.on("end", () => {
      const { total, currency } = JSON.parse(body);
      // Missing total, unknown currency or negative total.
      const status = total === undefined ? 422 : currency === "XXX" ? 409 : total < 0 ? 400 : 200;
      const isTaken = status === 200 || !service.strict;
      if (isTaken) service.taken.push(body);
      answer.writeHead(isTaken ? 200 : status).end();
    });
  });
  return Object.assign(service, await listening(server));
}

/** A service that accepts everything until it is closed. `take` receives each body. */
export function takingService(take = () => undefined) {
  return listening(
    createServer(async (asked, answer) => {
      take(await text(asked));
      answer.end();
    }),
  );
}

/** A service that accepts batches and returns a status per message. `taken` holds the accepted ones. */
export async function batchService(statusOf) {
  const taken = [];
  const server = createServer(async (asked, answer) => {
    const all = JSON.parse(await text(asked)).map((message) => ({ message, status: statusOf(message) }));
    taken.push(...all.filter(({ status }) => status < 300).map(({ message }) => message));
    answer.writeHead(207, { "Content-Type": "application/json" });
    answer.end(JSON.stringify({ items: all.map(({ status }) => ({ status })) }));
  });
  return { taken, ...(await listening(server)) };
}

/** Starts a test server and returns its address. */
export async function listening(server) {
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  // Do not keep the test process alive.
  server.unref();
  const close = () => {
    server.close();
    server.closeAllConnections();
  };
  return { url: `http://127.0.0.1:${server.address().port}/`, close };
}

/** A payment's JSON. Some are rejected, for three reasons. The ID exceeds the safe integer range. */
export function payment(at) {
  const rest = {
    customer: 1000 + at,
    ...(at % 2 === 0 ? { total: at % 10 === 4 ? -12.5 : 19.9 + at } : {}),
    currency: at % 6 === 0 ? "XXX" : "EUR",
    lines: [{ article: `A-${at}`, pieces: 1 + (at % 3) }],
  };
  return `{"id":${9007199254740993n + BigInt(at)},${JSON.stringify(rest).slice(1)}`;
}
