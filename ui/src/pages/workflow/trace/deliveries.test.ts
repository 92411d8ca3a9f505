import { expect, test } from "vitest";
import type { Schemas } from "../../../api/client";
import type { DeadLetter } from "../../../api/deadLetters";
import type { Graph } from "../../../editor/graph";
import { commonDeliveries, deadLetterDeliveries, overallOutcome, withFilters } from "./deliveries";

const deadLetter: DeadLetter = {
  node: "n1",
  seq: 3,
  message_id: "m7",
  reason: "422",
  kind: "rejected",
  origin: { at: "sink", id: "file" },
  sinks: ["file"],
  attempts: 4,
  at_ms: 0,
  state: "open",
};

const edge = (from: string, to: string, label?: string) => ({
  id: `${from}-${to}`,
  source_id: from,
  target_id: to,
  ...(label === undefined ? {} : { config: { label } }),
});
/**
 * A source connected directly to `file`, and through a condition to `http` and `archive` on separate
 * branches.
 */
const graph: Graph = {
  nodes: [
    { id: "in", type: "source", ref_id: "hook" },
    { id: "large", type: "condition" },
    { id: "to-file", type: "sink", ref_id: "file" },
    { id: "to-http", type: "sink", ref_id: "http" },
    { id: "to-archive", type: "sink", ref_id: "archive" },
  ],
  edges: [
    edge("in", "to-file"),
    edge("in", "large"),
    edge("large", "to-http", "true"),
    edge("large", "to-archive", "false"),
  ],
};
const message = { id: "m7", operation: "event", payload: "{}" } as const;
const step = (node: string, type: string, more: Partial<Schemas["TraceStep"]> = {}) => ({
  node,
  type,
  input: message,
  outputs: [],
  outcome: "passed" as const,
  ...more,
});
const large = step("large", "condition", { outputs: [{ edge: "large-to-http", branch: "true", message }] });
const trace: Schemas["Trace"] = {
  steps: [step("in", "source"), large],
  sinks: ["file", "http"],
  more: false,
};

const SINKS = ["file", "http", "archive"];

/** The deliveries of a message that is one of several, each with an outcome per sink. */
const oneOf = (...messages: Schemas["DeliveryOutcome"][][]) =>
  commonDeliveries({
    node: "n1",
    data: messages.map((outcomes, seq) => ({
      seq,
      sinks: outcomes.map((outcome, index) => ({ sink: SINKS[index] ?? "", outcome })),
    })),
  });

test("a trace names the filter, but never changes a recorded outcome (D1)", () => {
  const [, http, archive] = withFilters(oneOf(["delivered", "filtered", "filtered"]), graph, trace);
  expect([http?.kind, http?.by]).toEqual(["filtered", undefined]);
  expect(archive?.by).toEqual({ node: "large", branch: "true", isConnected: true });
});

test("a message ends at a condition whose branch is not connected", () => {
  const ended = { ...trace, steps: [{ ...large, outputs: [{ branch: "true", message }] }] };
  const [, , archive] = withFilters(oneOf(["delivered", "filtered", "filtered"]), graph, ended);
  expect(archive?.by?.isConnected).toBe(false);
});

test("a message among concurrent ones has only the outcomes that they share", () => {
  expect(oneOf(["delivered", "filtered"], ["delivered", "delivered"]).map(({ kind }) => kind)).toEqual([
    "delivered",
    "unknown",
  ]);
});

test("a dead letter says nothing about other sinks", () => {
  expect(deadLetterDeliveries(deadLetter, SINKS).map(({ kind }) => kind)).toEqual([
    "dead_lettered",
    "unknown",
    "unknown",
  ]);
});

test("the overall outcome is delivered only if every target has the message", () => {
  expect(overallOutcome(oneOf(["delivered", "filtered"]))).toMatchObject({ kind: "delivered", targets: 1 });
  for (const kind of ["pending", "dead_lettered", "replayed", "skipped", "unknown"] as const)
    expect(overallOutcome(oneOf(["delivered", kind]))).toMatchObject({ kind, delivered: 1, targets: 2 });
  expect(overallOutcome(oneOf(["filtered"])).kind).toBe("filtered");
  expect(overallOutcome([]).kind).toBe("unknown");
});
