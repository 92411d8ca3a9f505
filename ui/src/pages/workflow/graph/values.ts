import type { LiveMetrics } from "../../../app/liveMetrics";
import { sinkIdOf, type Graph, type GraphEdge, type GraphNode } from "../../../editor/graph";
import {
  deliveryHealth,
  healthOf,
  failureHealth,
  type HealthInput,
  type Health,
} from "../../../status/states";

/** A step's live values. */
export interface NodeValue {
  readonly health: Health;
  /** Errors since the run started. */
  readonly errors: number;
  /** The backlog of a sink, or of the step at which it waits. */
  readonly waiting: number | undefined;
}

/** An edge's live values. */
export interface EdgeValue {
  /** Messages per second. */
  readonly rate: number | undefined;
  /** The target's backlog, if this is its only incoming edge. */
  readonly waiting: number | undefined;
}

export interface Values {
  readonly nodes: ReadonlyMap<string, NodeValue>;
  readonly edges: ReadonlyMap<string, EdgeValue>;
}

export const NO_VALUES: Values = { nodes: new Map(), edges: new Map() };

/** A graph with its edges indexed by source and target. */
export interface IndexedGraph {
  readonly graph: Graph;
  readonly outgoing: ReadonlyMap<string, readonly GraphEdge[]>;
  readonly incoming: ReadonlyMap<string, readonly GraphEdge[]>;
}

export function indexGraph(graph: Graph): IndexedGraph {
  const outgoing = new Map<string, GraphEdge[]>();
  const incoming = new Map<string, GraphEdge[]>();
  const add = (to: Map<string, GraphEdge[]>, node: string, edge: GraphEdge) => {
    const existing = to.get(node);
    if (existing) existing.push(edge);
    else to.set(node, [edge]);
  };
  for (const edge of graph.edges) {
    add(outgoing, edge.source_id, edge);
    add(incoming, edge.target_id, edge);
  }
  return { graph, outgoing, incoming };
}

/** A workflow's reported status and the rates derived from it. */
export interface LiveInput extends HealthInput {
  readonly metrics: LiveMetrics | undefined;
}

/** Computes the live values of each step and edge. */
export function valuesOf({ graph, outgoing, incoming }: IndexedGraph, input: LiveInput): Values {
  const { status, metrics, nowMs } = input;
  const health = healthOf(input);
  // Dead letters mark the steps that have errors, and a lag marks its bottleneck.
  const workflowHealth = health === "degraded" || health === "behind" ? deliveryHealth(input) : health;
  const sinks = new Map(status?.sinks.map((sink) => [sink.id, sink]));
  const sinkOf = (node: GraphNode) => sinks.get(sinkIdOf(node) ?? "");
  const hasOutput = (id: string) =>
    (outgoing.get(id) ?? []).some((edge) => (metrics?.edgeRates[edge.id] ?? 0) > 0);

  const unhealthy = new Map<string, Health>();
  for (const node of graph.nodes) {
    const componentStatus = node.type === "source" ? status?.source : sinkOf(node);
    if (componentStatus?.blocked != null) {
      const kind =
        status?.state === "failed" ? "failed" : failureHealth(componentStatus.blocked_since_ms, nowMs);
      unhealthy.set(node.id, kind);
      // If every incoming message fails, nothing flows downstream.
    } else if (node.type !== "sink" && (metrics?.errorRates[node.id] ?? 0) > 0 && !hasOutput(node.id)) {
      unhealthy.set(node.id, "failed");
    }
  }

  const reached = reachable({ graph, outgoing, incoming }, unhealthy);
  const counters = new Map(status?.nodes?.map((node) => [node.id, node]));
  const nodes = new Map<string, NodeValue>();
  for (const node of graph.nodes) {
    const { id } = node;
    const waiting = sinkOf(node)?.backlog;
    const errors = counters.get(id)?.errors ?? 0;
    const inherited =
      health === "degraded" && errors > 0
        ? health
        : inheritedHealth(workflowHealth, reached.has(id) || (waiting ?? 0) > 0);
    nodes.set(id, { health: unhealthy.get(id) ?? inherited, errors, waiting });
  }
  markBottleneck({ graph, outgoing, incoming }, input, nodes);

  const edges = new Map<string, EdgeValue>();
  for (const edge of graph.edges) {
    const isOnly = incoming.get(edge.target_id)?.length === 1;
    edges.set(edge.id, {
      rate: metrics?.edgeRates[edge.id],
      waiting: isOnly ? nodes.get(edge.target_id)?.waiting : undefined,
    });
  }
  return { nodes, edges };
}

/** Marks the step that takes the time, and moves the backlog of the sinks behind it there. */
function markBottleneck(indexed: IndexedGraph, { status }: HealthInput, nodes: Map<string, NodeValue>): void {
  const lag = status?.source?.lag;
  if (!lag) return;

  const { kind, id } = lag.bottleneck;
  const node = indexed.graph.nodes.find((node) =>
    kind === "step" ? node.id === id : node.type === kind && node.ref_id === id,
  );
  const value = node && nodes.get(node.id);
  if (!node || !value) return;

  let { waiting } = value;
  if (kind === "step" && waiting === undefined) {
    const bypassing = reachable(indexed, new Map([[node.id, "behind"]]));
    for (const [other, otherValue] of nodes) {
      if (bypassing.has(other) || otherValue.waiting === undefined) continue;
      waiting = Math.max(waiting ?? 0, otherValue.waiting);
      nodes.set(other, { ...otherValue, waiting: undefined });
    }
  }
  const isWorking = value.health === "running" || value.health === "waiting";
  nodes.set(node.id, { ...value, waiting, health: lag.behind && isWorking ? "behind" : value.health });
}

/** The status of a step that has no error of its own. */
function inheritedHealth(workflowHealth: Health, isReached: boolean): Health {
  switch (workflowHealth) {
    case "failed":
      return "stopped";
    case "diverged":
    case "stalled":
    case "retrying":
    case "blocked":
      return isReached ? "running" : "blocked";
    default:
      return isReached ? workflowHealth : "blocked";
  }
}

/** The steps that are still reachable when failing steps emit nothing. */
function reachable(
  { graph, outgoing }: IndexedGraph,
  unhealthy: ReadonlyMap<string, Health>,
): ReadonlySet<string> {
  const stack = graph.nodes.filter((node) => node.type === "source").map((node) => node.id);
  const visited = new Set(stack);
  for (let nodeId = stack.pop(); nodeId !== undefined; nodeId = stack.pop()) {
    if (unhealthy.has(nodeId)) continue;
    for (const { target_id: to } of outgoing.get(nodeId) ?? []) {
      if (visited.has(to)) continue;
      visited.add(to);
      stack.push(to);
    }
  }
  return visited;
}

function reuseUnchanged<T extends object>(
  before: ReadonlyMap<string, T>,
  now: ReadonlyMap<string, T>,
): ReadonlyMap<string, T> {
  let isSame = before.size === now.size;
  const all = new Map<string, T>();
  for (const [id, value] of now) {
    const previous = before.get(id);
    const isUnchanged = previous !== undefined && sameMembers(previous, value);
    isSame &&= isUnchanged;
    all.set(id, isUnchanged ? previous : value);
  }
  return isSame ? before : all;
}

function sameMembers<T extends object>(a: T, b: T): boolean {
  return Object.entries(b).every(([name, value]) => Reflect.get(a, name) === value);
}

/** Reuses unchanged values, so that only changed elements re-render. */
export function reuseValues(before: Values, now: Values): Values {
  return { nodes: reuseUnchanged(before.nodes, now.nodes), edges: reuseUnchanged(before.edges, now.edges) };
}
