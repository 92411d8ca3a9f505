import dagre from "@dagrejs/dagre";
import { downstreamOf, branches, branchOf, type Graph, type GraphNode } from "./graph";

/** Node size in pixels. */
export const NODE_WIDTH = 216;
export const NODE_HEIGHT = 64;

/** Spacing between nodes, leaving room for edge labels and a line of metrics. */
const BESIDE = 136;
const BELOW = 40;

/** Positions snap to this grid, in pixels, so that nodes line up. */
const GRID = 8;

export interface CanvasPosition {
  readonly x: number;
  readonly y: number;
}

/** A node's position, if it has one. */
export function positionOf(node: GraphNode): CanvasPosition | undefined {
  const [x, y] = [node["x"], node["y"]];
  if (x == null || y == null) return undefined;
  const place = { x: Number(x), y: Number(y) };
  return Number.isFinite(place.x) && Number.isFinite(place.y) ? place : undefined;
}

const snapped = (value: number) => Math.round(value / GRID) * GRID;

/** Moves nodes. */
export function move(graph: Graph, places: ReadonlyMap<string, CanvasPosition>): Graph {
  return {
    ...graph,
    nodes: graph.nodes.map((node) => {
      const place = places.get(node.id);
      return place ? { ...node, x: Math.round(place.x), y: Math.round(place.y) } : node;
    }),
  };
}

/** Orders the targets of a node's branches from top to bottom, so that their edges do not cross. */
function branchesInOrder(graph: Graph): { left: string; right: string }[] {
  return graph.nodes.flatMap((node) => {
    const all = branches(node);
    if (all.length < 2) return [];
    const ends = all.map((branch) =>
      graph.edges.filter((edge) => edge.source_id === node.id && branchOf(edge) === branch),
    );
    const [first, second] = ends.map((edges) => edges.map((edge) => edge.target_id));
    return (first ?? []).flatMap((left) =>
      (second ?? []).filter((right) => right !== left).map((right) => ({ left, right })),
    );
  });
}

/** Lays the graph out from left to right. */
export function autoLayout(graph: Graph): Graph {
  const plan = new dagre.graphlib.Graph();
  plan.setGraph({ rankdir: "LR", nodesep: BELOW, ranksep: BESIDE });
  plan.setDefaultEdgeLabel(() => ({}));
  for (const node of graph.nodes) plan.setNode(node.id, { width: NODE_WIDTH, height: NODE_HEIGHT });
  for (const edge of graph.edges) plan.setEdge(edge.source_id, edge.target_id);
  dagre.layout(plan, { constraints: branchesInOrder(graph) });
  const places = new Map(
    graph.nodes.map((node) => {
      const { x, y } = plan.node(node.id) as CanvasPosition;
      return [node.id, { x: snapped(x - NODE_WIDTH / 2), y: snapped(y - NODE_HEIGHT / 2) }] as const;
    }),
  );
  return move(graph, places);
}

/** The first free position at or below the preferred one. */
function freePlace(wanted: CanvasPosition, taken: readonly CanvasPosition[]): CanvasPosition {
  const touches = (one: CanvasPosition, other: CanvasPosition) =>
    Math.abs(one.x - other.x) < NODE_WIDTH && Math.abs(one.y - other.y) < NODE_HEIGHT + GRID;
  let place = wanted;
  while (taken.some((other) => touches(place, other))) {
    place = { ...place, y: place.y + NODE_HEIGHT + BELOW };
  }
  return place;
}

/**
 * Gives every node a position. A graph without positions is laid out. Otherwise, an unpositioned node is
 * placed after its upstream node.
 */
export function withPositions(graph: Graph): Graph {
  const known = new Map<string, CanvasPosition>();
  for (const node of graph.nodes) {
    const place = positionOf(node);
    if (place) known.set(node.id, place);
  }
  const all = known.size === graph.nodes.length;
  const distinct = new Set([...known.values()].map(({ x, y }) => `${x}/${y}`)).size;
  // Handwritten and generated documents have no positions, or have every node at (0, 0).
  if (graph.nodes.length > 1 && (distinct === 0 || (all && distinct === 1))) return autoLayout(graph);
  if (all) return graph;
  const missing = new Map<string, CanvasPosition>();
  for (const { id } of graph.nodes.filter((node) => !known.has(node.id))) {
    const before = graph.edges.find((edge) => edge.target_id === id && known.has(edge.source_id));
    const from = before && known.get(before.source_id);
    const wanted = from ? { x: from.x + NODE_WIDTH + BESIDE, y: from.y } : { x: 0, y: 0 };
    const place = freePlace(wanted, [...known.values()]);
    known.set(id, place);
    missing.set(id, place);
  }
  return move(graph, missing);
}

/** Positions a node inserted on an edge, and shifts downstream nodes out of its way. */
export function positionInserted(graph: Graph, id: string): Graph {
  const places = new Map(graph.nodes.map((node) => [node.id, positionOf(node)]));
  const at = (ends: readonly string[]) => ends.flatMap((end) => places.get(end) ?? []);
  const [before] = at(graph.edges.flatMap((edge) => (edge.target_id === id ? [edge.source_id] : [])));
  const next = at(graph.edges.flatMap((edge) => (edge.source_id === id ? [edge.target_id] : [])));
  if (!before) return withPositions(graph);
  const place = { x: before.x + NODE_WIDTH + BESIDE, y: before.y };
  const lacks = place.x + NODE_WIDTH + BESIDE - Math.min(...next.map(({ x }) => x));
  const moved = new Map([[id, place]]);
  for (const each of lacks > 0 ? downstreamOf(graph, id) : []) {
    const old = places.get(each);
    if (old) moved.set(each, { x: old.x + lacks, y: old.y });
  }
  return move(graph, moved);
}

/** Moves a subgraph below all nodes of a graph. */
export function moveBelow(part: Graph, graph: Graph): Graph {
  const heights = ({ nodes }: Graph) => nodes.map((node) => positionOf(node)?.y ?? 0);
  const own = withPositions(part);
  const free = Math.max(...heights(withPositions(graph)), -NODE_HEIGHT - BELOW) + NODE_HEIGHT + BELOW;
  const lower = free - Math.min(...heights(own));
  const places = own.nodes.flatMap((node) => {
    const place = positionOf(node);
    return place ? [[node.id, { x: place.x, y: place.y + lower }] as const] : [];
  });
  return move(own, new Map(places));
}
