import type { Schemas } from "../../../api/client";
import { changes, type JsonChange } from "../../../format/changes";
import { parseExact } from "../../../format/exact";

type TraceStep = Schemas["TraceStep"];

/** The changes that a step made; `undefined` unless both input and output are JSON. */
export function changed(step: TraceStep): readonly JsonChange[] | undefined {
  const [output] = step.outputs;
  if (!output || output.message.payload === step.input.payload) return [];
  try {
    return changes(parseExact(step.input.payload), parseExact(output.message.payload));
  } catch {
    return undefined;
  }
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
const writes = (node: { type: string; config?: unknown }) =>
  node.type === "mapping" || node.type === "transformation";

/** Whether a message reaches a node unmodified on every path. */
export function isUnchangedAt(
  graph: {
    readonly nodes: readonly { id: string; type: string; config?: unknown }[];
    readonly edges: readonly { source_id: string; target_id: string }[];
  },
  node: string,
): boolean {
  const open = [node];
  const seen = new Set(open);
  for (let nodeId = open.pop(); nodeId !== undefined; nodeId = open.pop()) {
    for (const { source_id: from, target_id: to } of graph.edges) {
      if (to !== nodeId || seen.has(from)) continue;
      if (graph.nodes.some((each) => each.id === from && writes(each))) return false;
      seen.add(from);
      open.push(from);
    }
  }
  return true;
}
