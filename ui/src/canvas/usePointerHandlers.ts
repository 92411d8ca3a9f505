import { useCallbackRef } from "@mantine/hooks";
import type { Connection, FinalConnectionState } from "@xyflow/react";
import type { MouseEvent } from "react";
import type { EditHandlers } from "./context";
import type { BoxNode, WireEdge } from "./flow";
import type { GraphElement } from "./navigation";

/** Whether a click extends the selection. */
const picksMore = (event: MouseEvent) => event.ctrlKey || event.metaKey || event.shiftKey;

const wireOf = ({ source, target, sourceHandle }: Connection | WireEdge) => ({
  from: source,
  to: target,
  branch: sourceHandle ?? undefined,
});

/**
 * Click and connect handlers. They are stable, because every node and edge receives them and would otherwise
 * re-render.
 */
export function usePointerHandlers(
  edit: EditHandlers | undefined,
  onOpen: ((element: GraphElement) => void) | undefined,
) {
  const pending = edit?.pending;
  return {
    isValidConnection: useCallbackRef(
      (wire: Connection | WireEdge) => edit?.refusal(wireOf(wire)) === undefined,
    ),
    onConnect: useCallbackRef((wire: Connection) => edit?.onConnect(wireOf(wire))),
    onConnectEnd: useCallbackRef(
      (event: globalThis.MouseEvent | TouchEvent, { fromNode, fromHandle, toNode }: FinalConnectionState) => {
        // Dropping an edge on empty canvas prompts for a node to add.
        if (!fromNode || toNode) return;
        const point = "changedTouches" in event ? event.changedTouches[0] : event;
        const spot = { from: fromNode.id, branch: fromHandle.id ?? undefined };
        edit?.onAdd(spot, new DOMRect(point?.clientX, point?.clientY));
      },
    ),
    onNodeClick: useCallbackRef((event: MouseEvent, { id }: BoxNode) => {
      if (pending) {
        if (!pending.refused.has(id)) edit.onConnect({ from: pending.from, branch: pending.branch, to: id });
      } else if (!picksMore(event)) onOpen?.({ node: id });
    }),
    onEdgeClick: useCallbackRef((event: MouseEvent, { id }: WireEdge) => {
      if (!picksMore(event)) onOpen?.({ edge: id });
    }),
  };
}
