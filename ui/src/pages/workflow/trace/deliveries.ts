import type { Schemas } from "../../../api/client";
import type { DeadLetter } from "../../../api/deadLetters";
import { downstreamOf, type Graph } from "../../../editor/graph";
import type { Status } from "../../../status/states";

/** The step at which a message left every path to a sink. */
export interface Divergence {
  readonly node: string;
  /** The branch that it took instead. */
  readonly branch: string | undefined;
  /** Whether that branch is connected. */
  readonly isConnected: boolean;
}

/** A message's status at one sink. It is never inferred from another sink or a later step (D1). */
export type Delivery = { readonly sink: string } & (
  | { readonly kind: "delivered" }
  | { readonly kind: "filtered"; readonly by: Divergence | undefined }
  | { readonly kind: "dead"; readonly deadLetter: DeadLetter }
  | { readonly kind: "pending"; readonly before: number }
  | { readonly kind: "unknown" }
);

/** The evidence used to determine delivery status. */
export interface DeliveryEvidence {
  readonly status: Status | undefined;
  /** The sequence number in the current run's log, if known. */
  readonly seq: number | undefined;
  /** The message's trace, if known. */
  readonly trace: Schemas["Trace"] | undefined;
  readonly graph: Graph;
  /** The message's dead letters; `undefined` unless every node responded. */
  readonly deadLetters: readonly DeadLetter[] | undefined;
}

/** Finds the step at which a message left every path to a sink. */
function divergenceOf(graph: Graph, trace: Schemas["Trace"], sink: string): Divergence | undefined {
  const sinkNodes = graph.nodes.filter((node) => node.type === "sink" && node.ref_id === sink);
  const last = trace.steps.findLast(({ node }) => {
    const next = downstreamOf(graph, node);
    return sinkNodes.some(({ id }) => next.has(id));
  });
  return (
    last && {
      node: last.node,
      branch: last.outputs.find((output) => output.branch)?.branch ?? undefined,
      isConnected: last.outputs.some((output) => output.edge != null),
    }
  );
}

/** Determines a message's status at each sink. */
export function deliveries({ status, seq, trace, graph, deadLetters }: DeliveryEvidence): Delivery[] {
  return (status?.sinks ?? []).map(({ id: sink, next }): Delivery => {
    const deadLetter = deadLetters?.find((letter) => letter.sinks.includes(sink));
    if (deadLetter) return { sink, kind: "dead", deadLetter };
    const isTarget = trace?.sinks.includes(sink);
    const hasFailed = trace?.steps.some((step) => step.outcome === "failed") === true;
    // A failing step creates a dead letter. Until that exists, the outcome is unknown.
    if (trace && !isTarget && !trace.more && !hasFailed)
      return { sink, kind: "filtered", by: divergenceOf(graph, trace, sink) };
    if (seq === undefined) return { sink, kind: "unknown" };
    if (next <= seq) return { sink, kind: "pending", before: seq - next };
    // A cursor also advances past dead letters, so all of them must be known (I3).
    return deadLetters && isTarget ? { sink, kind: "delivered" } : { sink, kind: "unknown" };
  });
}

/** A message's overall outcome across its target sinks. */
export interface OverallOutcome {
  readonly kind: Delivery["kind"];
  readonly delivered: number;
  readonly targets: number;
  /** The steps that filtered it out. */
  readonly by: readonly string[];
}

/** Outcome precedence: failed and pending outcomes come before completed ones. */
const PRECEDENCE = ["dead", "pending", "unknown", "delivered"] as const;

/** Summarizes the deliveries; `undefined` if no sink is known. */
export function overallOutcome(all: readonly Delivery[]): OverallOutcome | undefined {
  if (all.length === 0) return undefined;
  const unfiltered = all.filter((item) => item.kind !== "filtered");
  const kind = PRECEDENCE.find((item) => unfiltered.some((delivery) => delivery.kind === item)) ?? "filtered";
  const delivered = unfiltered.filter((item) => item.kind === "delivered").length;
  const by = all.flatMap((item) => (item.kind === "filtered" && item.by ? [item.by.node] : []));
  return { kind, delivered, targets: unfiltered.length, by: [...new Set(by)] };
}
