import { Panel, useReactFlow, useShallow, useViewportStore } from "@xyflow/react";
import { memo, useMemo, useRef, type PointerEvent } from "react";
import type { Graph } from "../../editor/graph";
import { minimapShape } from "../../editor/minimap";
import { minimapText as text } from "../../text/canvasTools";

/** Size in screen pixels. */
const SIZE = { width: 200, height: 130 };

/**
 * A clickable minimap with the current viewport, hidden when the whole graph is visible. React Flow's own
 * minimap would be bundled with every canvas, even those that do not use it.
 */
export function Minimap({ graph }: { graph: Graph }) {
  const { box, shapes } = useMemo(() => minimapShape(graph), [graph]);
  const { getZoom, setCenter } = useReactFlow();
  const svg = useRef<SVGSVGElement>(null);
  const view = useViewportStore(
    useShallow(({ transform: [x, y, zoom], width, height }) => {
      return { x: -x / zoom, y: -y / zoom, width: width / zoom, height: height / zoom };
    }),
  );
  const isFullyVisible =
    box.x >= view.x &&
    box.y >= view.y &&
    box.x + box.width <= view.x + view.width &&
    box.y + box.height <= view.y + view.height;
  if (isFullyVisible) return null;
  const panTo = ({ buttons, clientX, clientY }: PointerEvent) => {
    const matrix = svg.current?.getScreenCTM()?.inverse();
    if (buttons !== 1 || !matrix) return;
    const { x, y } = new DOMPoint(clientX, clientY).matrixTransform(matrix);
    void setCenter(x, y, { zoom: getZoom() });
  };
  return (
    <Panel position="bottom-right" className="overview">
      <svg
        ref={svg}
        role="img"
        aria-label={text.label}
        {...SIZE}
        viewBox={`${box.x} ${box.y} ${box.width} ${box.height}`}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          panTo(event);
        }}
        onPointerMove={panTo}
      >
        <Shapes d={shapes} />
        <rect className="overview-view" {...view} />
      </svg>
    </Panel>
  );
}

/** Does not re-render when the viewport moves. */
const Shapes = memo(function Shapes({ d }: { d: string }) {
  return <path d={d} />;
});
