import type { Graph } from "./graph";
import { NODE_HEIGHT, NODE_WIDTH, positionOf } from "./layout";

/** Margin around the nodes, in pixels. */
const MARGIN = 40;

/** All nodes as a single path, with their bounding box. */
export function minimapShape(graph: Graph) {
  const positions = graph.nodes.flatMap((node) => positionOf(node) ?? []);
  const [left, top, right, bottom] = positions.reduce(
    ([x1, y1, x2, y2], { x, y }) => [Math.min(x1, x), Math.min(y1, y), Math.max(x2, x), Math.max(y2, y)],
    [Infinity, Infinity, -Infinity, -Infinity],
  );
  const box =
    positions.length === 0
      ? { x: 0, y: 0, width: 0, height: 0 }
      : {
          x: left - MARGIN,
          y: top - MARGIN,
          width: right - left + NODE_WIDTH + 2 * MARGIN,
          height: bottom - top + NODE_HEIGHT + 2 * MARGIN,
        };
  const shapes = positions
    .map(({ x, y }) => `M${x} ${y}h${NODE_WIDTH}v${NODE_HEIGHT}h${-NODE_WIDTH}z`)
    .join("");
  return { box, shapes };
}
