import type { Schemas } from "../api/client";
import type { ProblemAt } from "../api/problem";
import { pointerSegments as stepsOf } from "../format/jsonLocation";
import { branchOf, graphOf, remove, type Graph } from "./graph";
import { withGraph } from "./draft";
import type { JsonObject } from "../format/exact";

export type Trace = Schemas["Trace"];
export type MessageView = Schemas["MessageView"];

/** A step's result for a traced message. */
export interface StepResult {
  readonly input: MessageView | undefined;
  readonly outputs: readonly Trace["steps"][number]["outputs"][number][];
  readonly outcome: Trace["steps"][number]["outcome"] | undefined;
  readonly error: string | undefined;
}

/** Removes invalid nodes from a document, so that a message can be traced up to them. */
export function withoutInvalidNodes(
  document: JsonObject,
  problems: readonly ProblemAt[],
): JsonObject | undefined {
  const graph = graphOf(document);
  const invalid = new Set(
    problems.flatMap(({ pointer }) => {
      const [list, index] = stepsOf(pointer.replace(/^\/workflow/, ""));
      const node = list === "nodes" ? graph.nodes[Number(index)] : undefined;
      return node ? [node.id] : [];
    }),
  );
  return invalid.size === 0 ? undefined : withGraph(document, remove(graph, invalid, new Set()));
}

/**
 * A step's result for a traced message. A step that could not be traced still has its input, taken from the
 * upstream output.
 */
export function stepResultAt(graph: Graph, trace: Trace, id: string): StepResult {
  const step = trace.steps.find((step) => step.node === id);
  if (step) {
    const { input, outputs, outcome, error } = step;
    return { input, outputs, outcome, error: error?.message };
  }
  const incoming = graph.edges.filter((edge) => edge.target_id === id);
  const inputs = incoming.flatMap((edge) => {
    const before = trace.steps.find((step) => step.node === edge.source_id);
    const out = before?.outputs.find((output) => (output.branch ?? undefined) === branchOf(edge));
    return out ? [out.message] : [];
  });
  return { input: inputs[0], outputs: [], outcome: undefined, error: undefined };
}
