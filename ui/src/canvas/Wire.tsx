import { IconPlus } from "@tabler/icons-react";
import { BaseEdge, getBezierPath, type ConnectionLineComponentProps, type EdgeProps } from "@xyflow/react";
import { memo, useContext } from "react";
import { createPortal } from "react-dom";
import { canvasText as text } from "../text/canvas";
import { CanvasContext } from "./context";
import type { BoxNode, WireEdge } from "./flow";

/** An edge, with an overlay at its midpoint. */
export const Wire = memo(function Wire(props: EdgeProps<WireEdge>) {
  const { id, source, target, selected } = props;
  const { beside, edit, labels } = useContext(CanvasContext);
  const [path, x, y] = getBezierPath(props);
  const Said = beside.Wire;
  return (
    <>
      <BaseEdge path={path} interactionWidth={24} />
      {labels &&
        (Said ?? edit) &&
        createPortal(
          <div
            className="wire-label nodrag nopan"
            data-selected={selected || undefined}
            style={{ transform: `translate(-50%, -50%) translate(${x}px, ${y}px)` }}
          >
            {Said && <Said id={id} />}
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
export function DrawnWire(props: ConnectionLineComponentProps<BoxNode>) {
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
  const wire = toNode &&
    toNode.id !== fromNode.id && { from: fromNode.id, to: toNode.id, branch: fromHandle.id ?? undefined };
  const refused = wire ? edit?.refusal(wire) : undefined;
  return (
    <g className="drawn-wire" data-refused={refused}>
      <path className="react-flow__connection-path" d={path} />
      {refused && (
        <foreignObject x={toX + 12} y={toY + 12} width={260} height={80} style={{ overflow: "visible" }}>
          <span className="refused" role="status">
            {refused}
          </span>
        </foreignObject>
      )}
    </g>
  );
}
