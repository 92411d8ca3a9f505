import type { Graph } from "../editor/graph";
import { positionOf } from "../editor/layout";

/** The node or edge that has keyboard focus. */
export type GraphElement = { readonly node: string } | { readonly edge: string };

const DIRECTIONS = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -1, ArrowDown: 1 } as const;
export type NavigationKey = keyof typeof DIRECTIONS;

/** Whether a key is a navigation key. */
export const isNavigationKey = (key: string): key is NavigationKey => Object.hasOwn(DIRECTIONS, key);

/**
 * The target of an arrow key. From a node, left and right follow edges, and up and down go to the nearest
 * node. From an edge, left and right go to its ends, and up and down go to sibling edges.
 */
export function navigationTarget(
  graph: Graph,
  from: GraphElement,
  key: NavigationKey,
): GraphElement | undefined {
  if ("edge" in from) return fromEdge(graph, from.edge, key);
  const id = from.node;
  if (key === "ArrowUp" || key === "ArrowDown") return nearest(graph, id, DIRECTIONS[key]);
  const next = graph.edges.flatMap((edge) => {
    const [near, to] =
      key === "ArrowRight" ? [edge.source_id, edge.target_id] : [edge.target_id, edge.source_id];
    return near === id ? [to] : [];
  });
  return topmost(graph, next);
}

function fromEdge(graph: Graph, id: string, key: NavigationKey): GraphElement | undefined {
  const edge = graph.edges.find((edge) => edge.id === id);
  if (!edge) return undefined;
  if (key === "ArrowLeft") return { node: edge.source_id };
  if (key === "ArrowRight") return { node: edge.target_id };
  const siblings = outgoingEdges(graph, edge.source_id);
  const other = siblings[siblings.indexOf(id) + DIRECTIONS[key]];
  return other === undefined ? undefined : { edge: other };
}

/** A node's outgoing edges, ordered by target from top to bottom. */
export function outgoingEdges(graph: Graph, node: string): string[] {
  const heights = new Map(graph.nodes.map((node) => [node.id, positionOf(node)?.y ?? 0]));
  const height = (id: string) => heights.get(id) ?? 0;
  return graph.edges
    .filter((edge) => edge.source_id === node)
    .toSorted((a, b) => height(a.target_id) - height(b.target_id))
    .map((edge) => edge.id);
}

function topmost(graph: Graph, ids: readonly string[]): GraphElement | undefined {
  const [first] = graph.nodes
    .filter((node) => ids.includes(node.id))
    .toSorted((a, b) => (positionOf(a)?.y ?? 0) - (positionOf(b)?.y ?? 0));
  return first && { node: first.id };
}

/** The nearest node above or below. Horizontal distance counts double, to stay within a column. */
function nearest(graph: Graph, id: string, direction: number): GraphElement | undefined {
  const current = graph.nodes.find((node) => node.id === id);
  const from = current && positionOf(current);
  if (!from) return undefined;
  const candidates = graph.nodes
    .flatMap((node) => {
      const position = positionOf(node);
      if (node.id === id || !position || (position.y - from.y) * direction <= 0) return [];
      return [{ id: node.id, distance: Math.abs(position.y - from.y) + 2 * Math.abs(position.x - from.x) }];
    })
    .toSorted((a, b) => a.distance - b.distance);
  return candidates[0] && { node: candidates[0].id };
}
