import type { FlowNode, FlowEdge } from "./flow";

/** The point where an edge attaches to a node. */
function anchorOf(node: FlowNode, type: "source" | "target", branch: string | null | undefined) {
  const handle = node.handles?.find(
    (handle) => handle.type === type && (handle.id ?? null) === (branch ?? null),
  );
  const { x, y } = node.position;
  return { x: x + (type === "source" ? (node.width ?? 0) : 0), y: y + (handle?.y ?? 0) };
}

/** Half the width of an edge, in canvas units. */
const HALF_WIDTH = 5;

/** Draws an edge as a filled band, because stroking hundreds of lines takes a browser several frames. */
function edgePath(from: FlowNode, to: FlowNode, branch: string | null | undefined): string {
  const [start, end] = [anchorOf(from, "source", branch), anchorOf(to, "target", null)];
  const angle = Math.atan2(end.y - start.y, end.x - start.x);
  const [dx, dy] = [Math.round(HALF_WIDTH * Math.sin(angle)), Math.round(-HALF_WIDTH * Math.cos(angle))];
  const corner = ({ x, y }: typeof start, side: number) => `${x + side * dx},${y + side * dy}`;
  return `M${corner(start, 1)}L${corner(end, 1)} ${corner(end, -1)} ${corner(start, -1)}z`;
}

/**
 * One path for all plain nodes and one for all plain edges. Highlighted and selected elements are excluded,
 * so both paths stay the same during a drag.
 */
export function outline(nodes: readonly FlowNode[], edges: readonly FlowEdge[]) {
  const nodesById = new Map(nodes.map((node) => [node.id, node]));
  const wires = edges.map(({ source, target, sourceHandle, className }) => {
    const [from, to] = [nodesById.get(source), nodesById.get(target)];
    return from && to && !className && !from.selected && !to.selected ? edgePath(from, to, sourceHandle) : "";
  });
  const shapes = nodes.map(({ position: { x, y }, width = 0, height = 0, data, selected }) =>
    (data.highlight ?? selected) ? "" : `M${x} ${y}h${width}v${height}h${-width}z`,
  );
  return { wires: wires.join(""), shapes: shapes.join("") };
}
