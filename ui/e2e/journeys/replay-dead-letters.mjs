// The path from the dashboard to fixing and replaying orders that were rejected because of one field.
import { apiRequest, openPage } from "../fixtures/browser.mjs";
import { startBatchService } from "../fixtures/mock-services.mjs";
import { postWebhook, waitForStatus } from "../fixtures/seed-data.mjs";
import { countingUser } from "./counting-user.mjs";

/** Orders per request. */
const LINES = 5_000;

/** An order that has `amount` instead of `total`. */
const order = (id) => ({ id, currency: "NOK", amount: 20 + (id % 50) });

/** The orders as the service must receive them. */
export const fixedOrders = (count) =>
  Array.from({ length: count }, (_, id) => {
    const { amount, ...rest } = order(id);
    return { ...rest, total: amount };
  });

/**
 * Creates an `orders` workflow with `count` dead letters, and the service that rejects orders without a
 * `total`.
 */
export async function seedRejectedOrders(page, node, count) {
  const service = await startBatchService(({ total }) => (total === undefined ? 422 : 201));
  await apiRequest(page, "POST", "/api/workflows/import", {
    workflow: {
      id: "orders",
      nodes: [
        { id: "in", type: "source", ref_id: "orders-in" },
        { id: "out", type: "sink", ref_id: "shop" },
      ],
      edges: [{ id: "in-out", source_id: "in", target_id: "out" }],
      acknowledge: "durable",
    },
    sources: [
      { id: "orders-in", type: "webhook", config: { path: "orders" }, decode: { format: "json_lines" } },
    ],
    sinks: [
      {
        id: "shop",
        type: "http",
        config: { url: service.url, mode: "json_array" },
        ordered: false,
        retry: { max_retries: 1, interval: "10ms" },
      },
    ],
  });
  await apiRequest(page, "POST", "/api/workflows/orders/start");
  await waitForStatus(page, "orders", (status) => status.state === "running");
  for (let from = 0; from < count; from += LINES) {
    const lines = Array.from({ length: Math.min(LINES, count - from) }, (_, index) => order(from + index));
    await postWebhook(node, "orders", [lines.map((line) => JSON.stringify(line)).join("\n")]);
  }
  await waitForStatus(page, "orders", (status) => status.dead_letters === count);
  return service;
}

/**
 * Finds the cause, renames the field, checks the preview and replays everything. Returns the interaction
 * count.
 */
export async function fixAndReplayAll(page) {
  await openPage(page, "/");
  const user = countingUser(page);
  await user.click(page.getByRole("navigation").getByRole("link", { name: "Dead letters" }));
  await user.click(page.getByRole("button", { name: /^Replay: .*422/ }));
  const dialog = page.getByRole("dialog");
  await user.click(dialog.getByRole("button", { name: /^amount / }));
  await user.type("total");
  const difference = dialog.getByTestId("corrected").first();
  await difference.locator("[data-kind=gone]").getByText('"amount"').waitFor();
  await difference.locator("[data-kind=new]").getByText('"total"').waitFor();
  await user.click(dialog.getByRole("button", { name: "Replay", exact: true }));
  const job = page.getByRole("region", { name: "Jobs" });
  await job.getByText(/Replaying dead letters in orders|orders completed/).waitFor();
  await job.getByText(/orders completed/).waitFor({ timeout: 600_000 });
  return user.count();
}
