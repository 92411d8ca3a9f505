import { expect, test } from "vitest";
import { usageById } from "./connectionUsage";
import type { Status } from "./states";

const now = 1_800_000_000_000;
const outage = { blocked: "connection refused", blocked_since_ms: now - 240_000, failures: 9 };
const status = (workflow: string, sink: object, more: Partial<Status> = {}): Status => ({
  workflow,
  state: "running",
  at_ms: now,
  sinks: [{ id: "lake", type: "http", backlog: 40, next: 1, lagging: false, ...sink }],
  ...more,
});

test("an unreachable sink is reported per workflow, most urgent first", () => {
  const uses = usageById("sinks", [status("calm", {}), status("stuck", outage)], now).get("lake");
  expect(uses).toEqual([
    {
      workflow: "stuck",
      health: "stalled",
      reason: "connection refused",
      sinceMs: now - 240_000,
      waiting: 40,
    },
    { workflow: "calm", health: "running", waiting: 40 },
  ]);
});

test("a stale status is unknown, and a stopped workflow is not a problem", () => {
  const old = status("old", outage, { at_ms: now - 60_000 });
  const stopped = status("stopped", outage, { state: "stopped" });
  const healths = usageById("sinks", [stopped, old], now)
    .get("lake")
    ?.map((use) => use.health);
  expect(healths).toEqual(["unknown", "stopped"]);
});

test("sources report their own errors", () => {
  const source = { id: "hook", type: "webhook", ...outage };
  const uses = usageById("sources", [status("w", {}, { source })], now);
  expect([uses.get("hook")?.[0]?.health, uses.has("lake")]).toEqual(["stalled", false]);
});
