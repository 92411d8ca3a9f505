import type { BoxNode, WireEdge } from "./flow";

/** The point where an edge attaches to a node. */
function endOf(node: BoxNode, type: "source" | "target", branch: string | null | undefined) {
  const handle = node.handles?.find((each) => each.type === type && (each.id ?? null) === (branch ?? null));
  const { x, y } = node.position;
  return { x: x + (type === "source" ? (node.width ?? 0) : 0), y: y + (handle?.y ?? 0) };
}

/** Half the width of an edge, in canvas units. */
const HALF = 5;

/** Draws an edge as a filled band, because stroking hundreds of lines takes a browser several frames. */
function wirePath(from: BoxNode, to: BoxNode, branch: string | null | undefined): string {
  const [begin, end] = [endOf(from, "source", branch), endOf(to, "target", null)];
  const angle = Math.atan2(end.y - begin.y, end.x - begin.x);
  const [dx, dy] = [Math.round(HALF * Math.sin(angle)), Math.round(-HALF * Math.cos(angle))];
  const corner = ({ x, y }: typeof begin, side: number) => `${x + side * dx},${y + side * dy}`;
  return `M${corner(begin, 1)}L${corner(end, 1)} ${corner(end, -1)} ${corner(begin, -1)}z`;
}

/**
 * One path for all plain nodes and one for all plain edges. Highlighted and selected elements are excluded,
 * so both paths stay the same during a drag.
 */
export function outline(nodes: readonly BoxNode[], edges: readonly WireEdge[]) {
  const nodesById = new Map(nodes.map((node) => [node.id, node]));
  const wires = edges.map(({ source, target, sourceHandle, className }) => {
    const [from, to] = [nodesById.get(source), nodesById.get(target)];
    return from && to && !className && !from.selected && !to.selected ? wirePath(from, to, sourceHandle) : "";
  });
  const shapes = nodes.map(({ position: { x, y }, width = 0, height = 0, data, selected }) =>
    (data.tone ?? selected) ? "" : `M${x} ${y}h${width}v${height}h${-width}z`,
  );
  return { wires: wires.join(""), shapes: shapes.join("") };
}
