import { useCallbackRef } from "@mantine/hooks";
import type { Connection, FinalConnectionState } from "@xyflow/react";
import type { MouseEvent } from "react";
import type { EditHandlers } from "./context";
import type { FlowNode, FlowEdge } from "./flow";
import type { GraphElement } from "./navigation";

/** Whether a click extends the selection. */
const extendsSelection = (event: MouseEvent) => event.ctrlKey || event.metaKey || event.shiftKey;

const toProposedEdge = ({ source, target, sourceHandle }: Connection | FlowEdge) => ({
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
      (connection: Connection | FlowEdge) => edit?.connectionError(toProposedEdge(connection)) === undefined,
    ),
    onConnect: useCallbackRef((connection: Connection) => edit?.onConnect(toProposedEdge(connection))),
    onConnectEnd: useCallbackRef(
      (event: globalThis.MouseEvent | TouchEvent, { fromNode, fromHandle, toNode }: FinalConnectionState) => {
        // Dropping an edge on empty canvas prompts for a node to add.
        if (!fromNode || toNode) return;
        const point = "changedTouches" in event ? event.changedTouches[0] : event;
        const start = { from: fromNode.id, branch: fromHandle.id ?? undefined };
        edit?.onAdd(start, new DOMRect(point?.clientX, point?.clientY));
      },
    ),
    onNodeClick: useCallbackRef((event: MouseEvent, { id }: FlowNode) => {
      if (pending) {
        if (!pending.invalidTargets.has(id))
          edit.onConnect({ from: pending.from, branch: pending.branch, to: id });
      } else if (!extendsSelection(event)) onOpen?.({ node: id });
    }),
    onEdgeClick: useCallbackRef((event: MouseEvent, { id }: FlowEdge) => {
      if (!extendsSelection(event)) onOpen?.({ edge: id });
    }),
  };
}
