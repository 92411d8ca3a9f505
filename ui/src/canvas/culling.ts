import type { BoxNode, WireEdge } from "./flow";

/** Above this many nodes, a browser cannot update them all as DOM elements within one frame. */
const MANY = 100;

export const isLarge = (nodes: readonly unknown[]) => nodes.length > MANY;

/** A rectangle in canvas units. */
export interface Area {
  readonly left: number;
  readonly top: number;
  readonly right: number;
  readonly bottom: number;
}

/** The nodes and edges of a canvas. */
export interface Elements {
  readonly nodes: BoxNode[];
  readonly edges: WireEdge[];
}

const areaOf = ({ position: { x, y }, width = 0, height = 0 }: BoxNode): Area => ({
  left: x,
  top: y,
  right: x + width,
  bottom: y + height,
});

const around = (one: Area, other: Area): Area => ({
  left: Math.min(one.left, other.left),
  top: Math.min(one.top, other.top),
  right: Math.max(one.right, other.right),
  bottom: Math.max(one.bottom, other.bottom),
});

const meet = (one: Area, other: Area) =>
  one.left <= other.right && other.left <= one.right && one.top <= other.bottom && other.top <= one.bottom;

/** The outermost node on each side. Fitting these fits the whole graph. */
function outermost(nodes: readonly BoxNode[]): BoxNode[] {
  const least = (by: (node: BoxNode) => number) =>
    nodes.reduce((best, node) => (by(node) < by(best) ? node : best));
  return [1, -1].flatMap((sign) => [
    least(({ position }) => sign * position.x),
    least(({ position }) => sign * position.y),
  ]);
}

/**
 * The elements of a large graph to mount: those that intersect an area, are selected or highlighted, or are
 * in the tab order.
 */
export function visibleElements({ nodes, edges }: Elements, area: Area | undefined): Elements {
  const areas = new Map(nodes.map((node) => [node.id, areaOf(node)]));
  const touches = (from: string, to: string) => {
    const [one, other] = [areas.get(from), areas.get(to)];
    return area && one && other && meet(around(one, other), area);
  };
  const chosen = new Set(nodes.filter(({ selected }) => selected).map(({ id }) => id));
  const wires = edges.filter(
    ({ source, target, selected, className }) =>
      selected === true ||
      Boolean(className) ||
      chosen.has(source) ||
      chosen.has(target) ||
      touches(source, target),
  );
  const needed = new Set([
    ...wires.flatMap(({ source, target }) => [source, target]),
    ...outermost(nodes).map(({ id }) => id),
  ]);
  const isWanted = ({ id, data, domAttributes }: BoxNode) =>
    needed.has(id) ||
    chosen.has(id) ||
    data.tone !== undefined ||
    domAttributes?.tabIndex === 0 ||
    touches(id, id);
  return { nodes: nodes.filter(isWanted), edges: wires };
}
