import { ViewportPortal } from "@xyflow/react";
import { memo } from "react";
import type { BoxNode, WireEdge } from "./flow";
import { outline } from "./outline";

/**
 * A large graph from afar, in one drawing that moves as a whole. What stands out, and what is selected, is drawn as always;
 * nodes near the pointer are there to be clicked, and are not seen.
 */
export const Sketch = memo(function Sketch({ nodes, edges }: { nodes: BoxNode[]; edges: WireEdge[] }) {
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
