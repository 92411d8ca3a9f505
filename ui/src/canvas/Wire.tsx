import { IconPlus } from "@tabler/icons-react";
import { BaseEdge, getBezierPath, type ConnectionLineComponentProps, type EdgeProps } from "@xyflow/react";
import { memo, useContext } from "react";
import { createPortal } from "react-dom";
import { canvasText as text } from "../text/canvas";
import { CanvasContext } from "./context";
import type { FlowNode, FlowEdge } from "./flow";

/** An edge, with an overlay at its midpoint. */
export const Wire = memo(function Wire(props: EdgeProps<FlowEdge>) {
  const { id, source, target, selected } = props;
  const { overlays, edit, labels } = useContext(CanvasContext);
  const [path, x, y] = getBezierPath(props);
  const EdgeLabel = overlays.EdgeLabel;
  return (
    <>
      <BaseEdge path={path} interactionWidth={24} />
      {labels &&
        (EdgeLabel ?? edit) &&
        createPortal(
          <div
            className="wire-label nodrag nopan"
            data-selected={selected || undefined}
            style={{ transform: `translate(-50%, -50%) translate(${x}px, ${y}px)` }}
          >
            {EdgeLabel && <EdgeLabel id={id} />}
            {edit && (
              <button
                type="button"
                tabIndex={-1}
                className="wire-add"
                aria-label={text.insert(source, target)}
                onClick={(event) => edit.onAdd({ edge: id }, event.currentTarget.getBoundingClientRect())}
              >
                <IconPlus size={14} aria-hidden />
              </button>
            )}
          </div>,
          labels,
        )}
    </>
  );
});

/** The edge being drawn. Over an invalid target it shows the reason. */
export function ConnectionLine(props: ConnectionLineComponentProps<FlowNode>) {
  const { fromX, fromY, fromPosition, toX, toY, toPosition, fromNode, fromHandle, toNode } = props;
  const { edit } = useContext(CanvasContext);
  const [path] = getBezierPath({
    sourceX: fromX,
    sourceY: fromY,
    sourcePosition: fromPosition,
    targetX: toX,
    targetY: toY,
    targetPosition: toPosition,
  });
  const edge = toNode &&
    toNode.id !== fromNode.id && { from: fromNode.id, to: toNode.id, branch: fromHandle.id ?? undefined };
  const error = edge ? edit?.connectionError(edge) : undefined;
  return (
    <g className="drawn-wire" data-refused={error}>
      <path className="react-flow__connection-path" d={path} />
      {error && (
        <foreignObject x={toX + 12} y={toY + 12} width={260} height={80} style={{ overflow: "visible" }}>
          <span className="refused" role="status">
            {error}
          </span>
        </foreignObject>
      )}
    </g>
  );
}
