import type { Schemas } from "../../../api/client";
import type { DeadLetter } from "../../../api/deadLetters";
import { downstreamOf, type Graph } from "../../../editor/graph";

/** The step at which a message left every path to a sink. */
export interface Divergence {
  readonly node: string;
  /** The branch that it took instead. */
  readonly branch: string | undefined;
  /** Whether that branch is connected. */
  readonly isConnected: boolean;
}

/** A message's outcome at one sink, as the node recorded it (D1). */
export interface Delivery {
  readonly sink: string;
  readonly kind: Schemas["DeliveryOutcome"];
  /** The number of messages ahead of a pending one. */
  readonly ahead?: number | undefined;
  /** Its open dead letter. */
  readonly deadLetter?: { readonly node: string; readonly seq: number } | undefined;
  /** Whether its dead letter has left the queue. */
  readonly isClosed?: boolean;
  /** The stateful step that took the message. */
  readonly step?: string | undefined;
  readonly by?: Divergence | undefined;
}

export function deliveriesOf({ sinks }: Schemas["MessageOutcome"], node: string): Delivery[] {
  return sinks.map(({ sink, outcome, ahead, dead_letter: seq, step }) => ({
    sink,
    kind: outcome,
    ahead: ahead ?? undefined,
    deadLetter: seq == null ? undefined : { node, seq },
    isClosed: outcome === "dead_lettered" && seq == null,
    step: step ?? undefined,
  }));
}

/** The outcomes of a message that is one of those in `page`. They are unknown where those differ. */
export function commonDeliveries(page: Schemas["OutcomePage"] | undefined): Delivery[] {
  const [first = [], ...others] = page?.data.map((outcome) => deliveriesOf(outcome, page.node)) ?? [];
  if (others.length === 0) return first;
  return first.map(({ sink, kind }) => {
    const isCommon = others.every((other) => other.some((item) => item.sink === sink && item.kind === kind));
    return { sink, kind: isCommon ? kind : "unknown" };
  });
}

/** The outcomes that a dead letter proves. It says nothing about the workflow's other sinks. */
export function deadLetterDeliveries(
  { node, seq, state, sinks }: DeadLetter,
  all: readonly string[],
): Delivery[] {
  return [...new Set([...sinks, ...all])].map((sink) => {
    if (!sinks.includes(sink)) return { sink, kind: "unknown" };
    if (state === "open") return { sink, kind: "dead_lettered", deadLetter: { node, seq } };
    return state === "replayed"
      ? { sink, kind: "replayed" }
      : { sink, kind: "dead_lettered", isClosed: true };
  });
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

/** Names the step that filtered a message out, if the trace agrees with the recorded outcome. */
export function withFilters(all: readonly Delivery[], graph: Graph, trace: Schemas["Trace"]): Delivery[] {
  const isConclusive = !trace.more && trace.steps.every((step) => step.outcome !== "failed");
  return all.map((delivery) =>
    isConclusive && delivery.kind === "filtered" && !trace.sinks.includes(delivery.sink)
      ? { ...delivery, by: divergenceOf(graph, trace, delivery.sink) }
      : delivery,
  );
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
const PRECEDENCE = ["dead_lettered", "pending", "unknown", "skipped", "replayed", "delivered"] as const;

/** Summarizes the deliveries. */
export function overallOutcome(all: readonly Delivery[]): OverallOutcome {
  if (all.length === 0) return { kind: "unknown", delivered: 0, targets: 0, by: [] };
  const unfiltered = all.filter((item) => item.kind !== "filtered");
  const kind = PRECEDENCE.find((item) => unfiltered.some((delivery) => delivery.kind === item)) ?? "filtered";
  const delivered = unfiltered.filter((item) => item.kind === "delivered").length;
  const by = all.flatMap((item) => (item.kind === "filtered" && item.by ? [item.by.node] : []));
  return { kind, delivered, targets: unfiltered.length, by: [...new Set(by)] };
}
