import type { FlowNode, FlowEdge } from "./flow";

/** Above this many nodes, a browser cannot update them all as DOM elements within one frame. */
const LARGE_GRAPH_NODES = 100;

export const isLarge = (nodes: readonly unknown[]) => nodes.length > LARGE_GRAPH_NODES;

/** A rectangle in canvas units. */
export interface Area {
  readonly left: number;
  readonly top: number;
  readonly right: number;
  readonly bottom: number;
}

/** The nodes and edges of a canvas. */
export interface Elements {
  readonly nodes: FlowNode[];
  readonly edges: FlowEdge[];
}

const areaOf = ({ position: { x, y }, width = 0, height = 0 }: FlowNode): Area => ({
  left: x,
  top: y,
  right: x + width,
  bottom: y + height,
});

const union = (a: Area, b: Area): Area => ({
  left: Math.min(a.left, b.left),
  top: Math.min(a.top, b.top),
  right: Math.max(a.right, b.right),
  bottom: Math.max(a.bottom, b.bottom),
});

const intersects = (a: Area, b: Area) =>
  a.left <= b.right && b.left <= a.right && a.top <= b.bottom && b.top <= a.bottom;

/** The outermost node on each side. Fitting these fits the whole graph. */
function outermost(nodes: readonly FlowNode[]): FlowNode[] {
  const minBy = (by: (node: FlowNode) => number) =>
    nodes.reduce((best, node) => (by(node) < by(best) ? node : best));
  return [1, -1].flatMap((sign) => [
    minBy(({ position }) => sign * position.x),
    minBy(({ position }) => sign * position.y),
  ]);
}

/**
 * The elements of a large graph to mount: those that intersect an area, are selected or highlighted, or are
 * in the tab order.
 */
export function visibleElements({ nodes, edges }: Elements, area: Area | undefined): Elements {
  const areas = new Map(nodes.map((node) => [node.id, areaOf(node)]));
  const touches = (from: string, to: string) => {
    const [a, b] = [areas.get(from), areas.get(to)];
    return area && a && b && intersects(union(a, b), area);
  };
  const selectedIds = new Set(nodes.filter(({ selected }) => selected).map(({ id }) => id));
  const visibleEdges = edges.filter(
    ({ source, target, selected, className }) =>
      selected === true ||
      Boolean(className) ||
      selectedIds.has(source) ||
      selectedIds.has(target) ||
      touches(source, target),
  );
  const needed = new Set([
    ...visibleEdges.flatMap(({ source, target }) => [source, target]),
    ...outermost(nodes).map(({ id }) => id),
  ]);
  const shouldMount = ({ id, data, domAttributes }: FlowNode) =>
    needed.has(id) ||
    selectedIds.has(id) ||
    data.highlight !== undefined ||
    domAttributes?.tabIndex === 0 ||
    touches(id, id);
  return { nodes: nodes.filter(shouldMount), edges: visibleEdges };
}
