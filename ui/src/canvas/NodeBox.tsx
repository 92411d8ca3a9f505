import { IconPlus } from "@tabler/icons-react";
import { Handle, Position, type NodeProps } from "@xyflow/react";
import { memo, useContext } from "react";
import { canvasText as text } from "../text/canvas";
import { CanvasContext } from "./context";
import { branchHeight, type FlowNode } from "./flow";
import { KindIcon } from "./KindIcon";

/** A node: icon, name, one-line description and overlays. */
export const NodeBox = memo(function NodeBox({ id, data }: NodeProps<FlowNode>) {
  const { overlays, edit } = useContext(CanvasContext);
  const { node, appearance, outputs, unconnected, highlight } = data;
  const { Badge, Metrics } = overlays;
  const error = edit?.pending?.invalidTargets.get(id);
  return (
    <div className="box" data-type={node.type} data-tone={highlight} data-refused={error}>
      <Handle type="target" position={Position.Left} isConnectableStart={false} />
      <span className="box-icon" aria-hidden>
        <KindIcon type={appearance.icon} size={26} />
      </span>
      <span className="box-text">
        <span className="box-name" title={appearance.name}>
          {appearance.name || id}
        </span>
        <span className="box-line">{appearance.name ? id : appearance.description || appearance.kind}</span>
        {Metrics && (
          <span className="box-line">
            <Metrics id={id} />
          </span>
        )}
      </span>
      {Badge && (
        <span className="box-badge">
          <Badge id={id} />
        </span>
      )}
      {outputs.map((branch, index) => (
        <Handle
          key={branch ?? ""}
          type="source"
          position={Position.Right}
          id={branch ?? null}
          isConnectableEnd={false}
          style={{ top: `${branchHeight(index, outputs.length) * 100}%` }}
        >
          {branch !== undefined && <span className="box-branch">{branch}</span>}
          {edit && (
            <button
              type="button"
              tabIndex={-1}
              className="box-add"
              data-open={unconnected.includes(branch) || undefined}
              aria-label={text.addAfter(id, branch)}
              onClick={(event) => {
                event.stopPropagation();
                edit.onAdd({ from: id, branch }, event.currentTarget.getBoundingClientRect());
              }}
            >
              <IconPlus size={14} aria-hidden />
            </button>
          )}
        </Handle>
      ))}
    </div>
  );
});
