import { ViewportPortal } from "@xyflow/react";
import { memo } from "react";
import type { FlowNode, FlowEdge } from "./flow";
import { outline } from "./outline";

/**
 * A zoomed-out large graph, drawn as a single SVG. Highlighted and selected elements render normally. Nodes
 * near the pointer are mounted invisibly so that they can be clicked.
 */
export const Sketch = memo(function Sketch({ nodes, edges }: { nodes: FlowNode[]; edges: FlowEdge[] }) {
  const { wires, shapes } = outline(nodes, edges);
  return (
    <ViewportPortal>
      <svg className="sketch" aria-hidden>
        <path className="sketch-wires" d={wires} />
        <path d={shapes} />
      </svg>
    </ViewportPortal>
  );
});
