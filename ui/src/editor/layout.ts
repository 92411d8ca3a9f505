import { downstreamOf, type Graph, type GraphNode } from "./graph";
import { layOut } from "./layers";

/** Node size in pixels. */
export const NODE_WIDTH = 216;
export const NODE_HEIGHT = 64;

/** Spacing between nodes, leaving room for edge labels and a line of metrics. */
const GAP_X = 136;
const GAP_Y = 40;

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
  const position = { x: Number(x), y: Number(y) };
  return Number.isFinite(position.x) && Number.isFinite(position.y) ? position : undefined;
}

const snapped = (value: number) => Math.round(value / GRID) * GRID;

/** Moves nodes. */
export function move(graph: Graph, positions: ReadonlyMap<string, CanvasPosition>): Graph {
  return {
    ...graph,
    nodes: graph.nodes.map((node) => {
      const position = positions.get(node.id);
      return position ? { ...node, x: Math.round(position.x), y: Math.round(position.y) } : node;
    }),
  };
}

/** Lays the graph out from left to right. */
export function autoLayout(graph: Graph): Graph {
  const cells = [...layOut(graph)];
  const top = Math.min(...cells.map(([, { row }]) => row));
  const positions = cells.map(([id, { column, row }]) => {
    const position = { x: column * (NODE_WIDTH + GAP_X), y: snapped((row - top) * (NODE_HEIGHT + GAP_Y)) };
    return [id, position] as const;
  });
  return move(graph, new Map(positions));
}

/** The first free position at or below the preferred one. */
function freePosition(preferred: CanvasPosition, taken: readonly CanvasPosition[]): CanvasPosition {
  const overlaps = (a: CanvasPosition, b: CanvasPosition) =>
    Math.abs(a.x - b.x) < NODE_WIDTH && Math.abs(a.y - b.y) < NODE_HEIGHT + GRID;
  let position = preferred;
  while (taken.some((b) => overlaps(position, b))) {
    position = { ...position, y: position.y + NODE_HEIGHT + GAP_Y };
  }
  return position;
}

/**
 * Gives every node a position. A graph without positions is laid out. Otherwise, an unpositioned node is
 * placed after its upstream node.
 */
export function withPositions(graph: Graph): Graph {
  const positions = new Map<string, CanvasPosition>();
  for (const node of graph.nodes) {
    const position = positionOf(node);
    if (position) positions.set(node.id, position);
  }
  const allPositioned = positions.size === graph.nodes.length;
  const distinct = new Set([...positions.values()].map(({ x, y }) => `${x}/${y}`)).size;
  // Handwritten and generated documents have no positions, or have every node at (0, 0).
  if (graph.nodes.length > 1 && (distinct === 0 || (allPositioned && distinct === 1)))
    return autoLayout(graph);
  if (allPositioned) return graph;
  const missing = new Map<string, CanvasPosition>();
  for (const { id } of graph.nodes.filter((node) => !positions.has(node.id))) {
    const before = graph.edges.find((edge) => edge.target_id === id && positions.has(edge.source_id));
    const from = before && positions.get(before.source_id);
    const preferred = from ? { x: from.x + NODE_WIDTH + GAP_X, y: from.y } : { x: 0, y: 0 };
    const position = freePosition(preferred, [...positions.values()]);
    positions.set(id, position);
    missing.set(id, position);
  }
  return move(graph, missing);
}

/** Positions a node inserted on an edge, and shifts downstream nodes out of its way. */
export function positionInserted(graph: Graph, id: string): Graph {
  const positions = new Map(graph.nodes.map((node) => [node.id, positionOf(node)]));
  const positionsOf = (edgesByBranch: readonly string[]) =>
    edgesByBranch.flatMap((end) => positions.get(end) ?? []);
  const [before] = positionsOf(
    graph.edges.flatMap((edge) => (edge.target_id === id ? [edge.source_id] : [])),
  );
  const next = positionsOf(graph.edges.flatMap((edge) => (edge.source_id === id ? [edge.target_id] : [])));
  if (!before) return withPositions(graph);
  const position = { x: before.x + NODE_WIDTH + GAP_X, y: before.y };
  const shortfall = position.x + NODE_WIDTH + GAP_X - Math.min(...next.map(({ x }) => x));
  const moved = new Map([[id, position]]);
  for (const item of shortfall > 0 ? downstreamOf(graph, id) : []) {
    const old = positions.get(item);
    if (old) moved.set(item, { x: old.x + shortfall, y: old.y });
  }
  return move(graph, moved);
}

/** Moves a subgraph below all nodes of a graph. */
export function moveBelow(part: Graph, graph: Graph): Graph {
  const heights = ({ nodes }: Graph) => nodes.map((node) => positionOf(node)?.y ?? 0);
  const positioned = withPositions(part);
  const free = Math.max(...heights(withPositions(graph)), -NODE_HEIGHT - GAP_Y) + NODE_HEIGHT + GAP_Y;
  const offsetY = free - Math.min(...heights(positioned));
  const positions = positioned.nodes.flatMap((node) => {
    const position = positionOf(node);
    return position ? [[node.id, { x: position.x, y: position.y + offsetY }] as const] : [];
  });
  return move(positioned, new Map(positions));
}
