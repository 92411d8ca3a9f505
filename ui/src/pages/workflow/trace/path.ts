import type { Schemas } from "../../../api/client";
import { isStateful } from "../../../editor/graph";
import { diffJson, type JsonChange } from "../../../format/changes";
import { parseExact } from "../../../format/exact";

type TraceStep = Schemas["TraceStep"];

/** The changes that a step made; `undefined` unless both input and output are JSON. */
export function stepChanges(step: TraceStep): readonly JsonChange[] | undefined {
  const [output] = step.outputs;
  if (!output || output.message.payload === step.input.payload) return [];
  try {
    return diffJson(parseExact(step.input.payload), parseExact(output.message.payload));
  } catch {
    return undefined;
  }
}

/** Ends a trace at its stateful steps, whose real output depends on other messages. */
export function untilStatefulSteps(trace: Schemas["Trace"]): Schemas["Trace"] {
  // Steps are listed in order, and those that follow a stateful step come last.
  const steps: TraceStep[] = [];
  let unvisited = 1;
  for (const step of trace.steps) {
    if (unvisited === 0) break;
    const outputs = isStateful(step.type) ? [] : step.outputs;
    steps.push({ ...step, outputs });
    unvisited += outputs.filter((output) => output.edge != null).length - 1;
  }
  return { ...trace, steps };
}

/** The nodes and edges that a message passed through. */
export interface Path {
  readonly nodes: ReadonlySet<string>;
  readonly edges: ReadonlySet<string>;
  /** The steps where it failed. */
  readonly failed: ReadonlySet<string>;
}

export function pathOf(steps: readonly TraceStep[]): Path {
  return {
    nodes: new Set(steps.map((step) => step.node)),
    edges: new Set(steps.flatMap((step) => step.outputs.flatMap((output) => output.edge ?? []))),
    failed: new Set(steps.flatMap((step) => (step.outcome === "failed" ? [step.node] : []))),
  };
}

/** Whether a step modifies payloads. */
const modifiesPayload = (node: { type: string; config?: unknown }) =>
  node.type === "mapping" || node.type === "transformation";

/** Whether a message reaches a node unmodified on every path. */
export function isUnchangedAt(
  graph: {
    readonly nodes: readonly { id: string; type: string; config?: unknown }[];
    readonly edges: readonly { source_id: string; target_id: string }[];
  },
  node: string,
): boolean {
  const stack = [node];
  const seen = new Set(stack);
  for (let nodeId = stack.pop(); nodeId !== undefined; nodeId = stack.pop()) {
    for (const { source_id: from, target_id: to } of graph.edges) {
      if (to !== nodeId || seen.has(from)) continue;
      if (graph.nodes.some((node) => node.id === from && modifiesPayload(node))) return false;
      seen.add(from);
      stack.push(from);
    }
  }
  return true;
}
