import { describe, expect, test } from "vitest";
import { updateMetrics } from "../../../app/liveMetrics";
import type { Graph } from "../../../editor/graph";
import type { Status } from "../../../status/states";
import { reuseValues, NO_VALUES, indexGraph, valuesOf, type Values } from "./values";

const AT = 1_800_000_000_000;

const graph: Graph = {
  nodes: [
    { id: "in", type: "source", ref_id: "hook" },
    { id: "map", type: "mapping" },
    { id: "file", type: "sink", ref_id: "orders-file" },
    { id: "http", type: "sink", ref_id: "orders-http" },
  ],
  edges: [
    { id: "in-map", source_id: "in", target_id: "map" },
    { id: "map-file", source_id: "map", target_id: "file" },
    { id: "in-http", source_id: "in", target_id: "http" },
  ],
};

const sink = (id: string, more: Partial<Status["sinks"][number]> = {}) => ({
  id,
  type: "file",
  backlog: 0,
  next: 10,
  lagging: false,
  ...more,
});

const status = (more: Partial<Status> = {}): Status => ({
  workflow: "orders",
  state: "running",
  sinks: [sink("orders-file"), sink("orders-http")],
  at_ms: AT,
  ...more,
});

function shown(now: Status, before?: Status): Values {
  const input = updateMetrics(before && updateMetrics(undefined, before), now);
  return valuesOf(indexGraph(graph), { active: true, status: now, metrics: input, nowMs: now.at_ms });
}

const healths = (values: Values) => [...values.nodes.values()].map((node) => node.health);
const outage = { blocked: "connection refused", blocked_since_ms: AT - 60_000 };

describe("failing and blocked steps (D10)", () => {
  test("marks a failing sink while the others keep running", () => {
    const values = shown(
      status({ sinks: [sink("orders-file", { ...outage, backlog: 12 }), sink("orders-http")] }),
    );
    expect(healths(values)).toEqual(["running", "running", "stalled", "running"]);
    expect(values.edges.get("map-file")?.waiting).toBe(12);
  });

  test("steps after a failing source are blocked, unless messages are still in flight", () => {
    const source = { id: "hook", type: "webhook", ...outage };
    const frozen = [sink("orders-file"), sink("orders-http", { backlog: 3 })];
    expect(healths(shown(status({ source, sinks: frozen })))).toEqual([
      "stalled",
      "blocked",
      "blocked",
      "running",
    ]);
  });

  test("a step where every message fails is failed, and downstream steps are blocked", () => {
    const counts = (errors: number, passed: number) => ({
      nodes: [{ id: "map", processed: errors, errors }],
      edges: [
        { id: "in-map", passed },
        { id: "map-file", passed: 0 },
        { id: "in-http", passed },
      ],
    });
    const values = shown(status({ at_ms: AT + 1000, ...counts(9, 9) }), status(counts(2, 2)));
    expect(healths(values)).toEqual(["running", "failed", "blocked", "running"]);
    expect(values.nodes.get("map")?.errors).toBe(9);
    expect(values.edges.get("in-map")?.rate).toBe(7);
  });

  test("in a failed workflow, only the cause is marked as failed", () => {
    const ended = status({ state: "failed", sinks: [sink("orders-file", outage), sink("orders-http")] });
    expect(healths(shown(ended))).toEqual(["stopped", "stopped", "failed", "stopped"]);
  });
});

test("unchanged values keep their identity, to avoid re-rendering", () => {
  const first = reuseValues(NO_VALUES, shown(status()));
  expect(reuseValues(first, shown(status({ at_ms: AT + 500 })))).toEqual(first);
  const next = reuseValues(
    first,
    shown(status({ sinks: [sink("orders-file", { backlog: 1 }), sink("orders-http")] })),
  );
  expect(next.nodes.get("http")).toBe(first.nodes.get("http"));
  expect(next.nodes.get("file")).not.toBe(first.nodes.get("file"));
});
