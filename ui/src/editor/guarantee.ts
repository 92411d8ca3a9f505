import type { Schemas } from "../api/client";
import { isObject } from "../format/exact";
import { guaranteeText as text } from "../text/editor";
import { downstreamOf, type Graph } from "./graph";

type Connector = Schemas["Connector"];

/** The delivery guarantee on an edge. */
export interface Guarantee {
  /** A short label for the edge. */
  readonly short: string;
  /** A one-sentence explanation. */
  readonly long: string;
  /** Why the edge is invalid: the workflow requires a stronger guarantee, or the edge reaches no sink. */
  readonly refused?: string;
}

/** The input for computing guarantees. */
export interface GuaranteeInput {
  readonly graph: Graph;
  readonly acknowledge: string | undefined;
  readonly buffer: string | undefined;
  readonly require?: RequiredGuarantee | undefined;
  /** The connector of a source or sink node, if known. */
  readonly connectorOf: (nodeId: string) => Connector | undefined;
}

/** The minimum guarantee that sinks must provide. */
export interface RequiredGuarantee {
  readonly confirms?: string | undefined;
  readonly repeats?: string | undefined;
}

/** Ordered from weakest to strongest. */
export const REPEATS = ["at_least_once", "idempotent", "transactional"] as const;
export const CONFIRMS = ["accepted", "durable"] as const;

function promise(connector: Connector | undefined, name: string): unknown {
  return isObject(connector?.promises) ? connector.promises[name] : undefined;
}

/** The effective acknowledgment level, applying the default if the document sets none. */
export function level({ graph, acknowledge, buffer, connectorOf }: GuaranteeInput): string {
  if (acknowledge !== undefined) return acknowledge;
  const source = graph.nodes.find((node) => node.type === "source");
  const rereadable = source && promise(connectorOf(source.id), "rereadable");
  if (rereadable !== false || buffer === "ring") return "delivered";
  return buffer === "nats" || buffer === "kafka" ? "replicated" : "durable";
}

/** The weakest of several guarantees; `undefined` if any is unknown. */
function least<T extends string>(order: readonly T[], values: readonly unknown[]): T | undefined {
  const ranks = values.map((each) => order.findIndex((candidate) => candidate === each));
  return ranks.includes(-1) ? undefined : order[Math.min(...ranks)];
}

/**
 * Computes each edge's guarantee: the acknowledgment level before the log, and the duplicate handling after
 * it. An edge is as strong as its weakest downstream sink.
 */
export function guarantees(guaranteeInput: GuaranteeInput): ReadonlyMap<string, Guarantee> {
  const { graph } = guaranteeInput;
  const types = new Map(graph.nodes.map((node) => [node.id, node.type]));
  const levelText = text.level[level(guaranteeInput) === "durable" ? "durable" : "delivered"];
  const sinks = sinksBehind(graph);
  const guaranteesById = new Map<string, Guarantee>();
  const ofTarget = (id: string) => {
    const found = guaranteesById.get(id) ?? given(guaranteeInput, sinks.get(id) ?? []);
    guaranteesById.set(id, found);
    return found;
  };
  return new Map(
    graph.edges.map((edge) => {
      const below = ofTarget(edge.target_id);
      const first = types.get(edge.source_id) === "source";
      return [edge.id, first ? { ...below, ...levelText } : below];
    }),
  );
}

/** The sinks reachable from each node. */
function sinksBehind({ nodes, edges }: Graph): ReadonlyMap<string, readonly string[]> {
  const back = edges.map((edge) => ({ ...edge, source_id: edge.target_id, target_id: edge.source_id }));
  const found = new Map<string, string[]>();
  for (const { id: sink } of nodes.filter((node) => node.type === "sink")) {
    for (const id of new Set([sink, ...downstreamOf({ nodes, edges: back }, sink)])) {
      const existing = found.get(id);
      if (existing) existing.push(sink);
      else found.set(id, [sink]);
    }
  }
  return found;
}

/** The guarantee that all of these sinks provide. */
function given({ connectorOf, require }: GuaranteeInput, sinks: readonly string[]): Guarantee {
  if (sinks.length === 0) return text.nowhere;
  const repeats = least(
    REPEATS,
    sinks.map((sink) => promise(connectorOf(sink), "repeats")),
  );
  if (repeats === undefined) return text.unknown;
  const weak = sinks.flatMap((sink) => {
    const shortfall = lacking(connectorOf(sink), require);
    return shortfall === undefined ? [] : [`${sink}: ${shortfall}`];
  });
  const repeatsText = text.repeats[repeats];
  return weak.length > 0 ? { ...repeatsText, refused: weak.join("; ") } : repeatsText;
}

/** The required guarantee that a connector fails to provide. */
function lacking(
  connector: Connector | undefined,
  required: RequiredGuarantee | undefined,
): string | undefined {
  const requiredValue = (provided: readonly string[], name: "repeats" | "confirms") => {
    const [wanted, given] = [required?.[name], promise(connector, name)];
    if (wanted === undefined || typeof given !== "string") return undefined;
    return provided.indexOf(given) < provided.indexOf(wanted) ? text.lacks(wanted, given) : undefined;
  };
  return requiredValue(REPEATS, "repeats") ?? requiredValue(CONFIRMS, "confirms");
}
