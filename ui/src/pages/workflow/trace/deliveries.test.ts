import { expect, test } from "vitest";
import type { Schemas } from "../../../api/client";
import type { DeadLetter } from "../../../api/deadLetters";
import type { Graph } from "../../../editor/graph";
import type { Status } from "../../../status/states";
import { deliveries, overallOutcome, type DeliveryEvidence } from "./deliveries";

const sink = (id: string, next: number) => ({ id, type: "file", backlog: 0, next, lagging: false });
const status: Status = {
  workflow: "orders",
  state: "running",
  sinks: [sink("file", 8), sink("http", 5), sink("archive", 9)],
  at_ms: 0,
};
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

const deliveriesWith = (more: Partial<DeliveryEvidence>) =>
  deliveries({ status, seq: 7, trace, graph, deadLetters: [], ...more });
const kinds = (more: Partial<DeliveryEvidence>) => deliveriesWith(more).map((item) => item.kind);

test("each sink's status comes from its own cursor (D1)", () => {
  expect(kinds({})).toEqual(["delivered", "pending", "filtered"]);
  expect(deliveriesWith({})[1]).toEqual({ sink: "http", kind: "pending", before: 2 });
});

test("a cursor past a filtered message is not a delivery, and the filter is named", () => {
  expect(deliveriesWith({})[2]).toEqual({
    sink: "archive",
    kind: "filtered",
    by: { node: "large", branch: "true", isConnected: true },
  });
  const real = step("real", "filter", { outcome: "dropped" });
  const filtered: Graph = {
    nodes: [...graph.nodes.slice(0, 1), { id: "real", type: "filter" }, ...graph.nodes.slice(2)],
    edges: [edge("in", "real"), edge("real", "to-file")],
  };
  const dropped = { steps: [step("in", "source"), real], sinks: [], more: false };
  const [file] = deliveriesWith({ graph: filtered, trace: dropped });
  expect(file).toMatchObject({ kind: "filtered", by: { node: "real", branch: undefined } });
});

test("a message ends at a condition whose branch is not connected", () => {
  const missing = { ...graph, edges: graph.edges.filter((edge) => edge.target_id !== "to-http") };
  const ended = { ...large, outputs: [{ branch: "true", message }] };
  const route = { ...trace, steps: [step("in", "source"), ended], sinks: ["file"] };
  const by = { node: "large", branch: "true", isConnected: false };
  expect(deliveriesWith({ graph: missing, trace: route })[2]).toEqual({
    sink: "archive",
    kind: "filtered",
    by,
  });
});

test("a cursor past a dead letter is not a delivery (I3)", () => {
  expect(kinds({ deadLetters: [deadLetter] })).toEqual(["dead", "pending", "filtered"]);
  // A failing step creates a dead letter. Until that exists, the outcome is unknown.
  const failed = { ...trace, steps: [step("large", "condition", { outcome: "failed" })], sinks: [] };
  expect(kinds({ trace: failed })).toEqual(["unknown", "pending", "unknown"]);
});

test("an unknown status is not guessed", () => {
  expect(kinds({ seq: undefined })).toEqual(["unknown", "unknown", "filtered"]);
  expect(kinds({ deadLetters: undefined })).toEqual(["unknown", "pending", "filtered"]);
  expect(kinds({ trace: undefined })).toEqual(["unknown", "pending", "unknown"]);
  expect(kinds({ status: undefined })).toEqual([]);
});

test("a message has one overall outcome and a count of delivered sinks", () => {
  const done = { ...status, sinks: status.sinks.map((sink) => ({ ...sink, next: 9 })) };
  const by = ["large"];
  expect(overallOutcome(deliveriesWith({}))).toEqual({ kind: "pending", delivered: 1, targets: 2, by });
  expect(overallOutcome(deliveriesWith({ status: done }))).toEqual({
    kind: "delivered",
    delivered: 2,
    targets: 2,
    by,
  });
  const dead = deliveriesWith({ status: done, deadLetters: [deadLetter] });
  expect(overallOutcome(dead)).toEqual({ kind: "dead", delivered: 1, targets: 2, by });
  const nowhere = { ...trace, steps: [{ ...large, outputs: [] }], sinks: [] };
  expect(overallOutcome(deliveriesWith({ trace: nowhere }))).toMatchObject({
    kind: "filtered",
    delivered: 0,
    targets: 0,
  });
  expect(overallOutcome([])).toBeUndefined();
});
