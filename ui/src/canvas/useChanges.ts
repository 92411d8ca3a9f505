import { useCallbackRef } from "@mantine/hooks";
import type { EdgeChange, NodeChange } from "@xyflow/react";
import { useEffect, useRef, useState } from "react";
import type { CanvasPosition } from "../editor/layout";
import type { FlowNode, FlowEdge } from "./flow";
import type { Selection } from "./selection";

const NONE: ReadonlyMap<string, CanvasPosition> = new Map();

/** Applies additions and removals to a set of IDs. */
function applySelection(
  before: ReadonlySet<string>,
  changes: readonly (NodeChange<FlowNode> | EdgeChange<FlowEdge>)[],
): ReadonlySet<string> {
  const ids = new Set(before);
  for (const change of changes) {
    if (change.type !== "select") continue;
    if (change.selected) ids.add(change.id);
    else ids.delete(change.id);
  }
  return ids;
}

/** Tracks pointer selection and node dragging. The returned functions are stable. */
export function useChanges(
  selection: Selection,
  select: (next: Selection) => void,
  onMove: ((positions: ReadonlyMap<string, CanvasPosition>) => void) | undefined,
) {
  const [dragPositions, setDragPositions] = useState(NONE);
  // One click updates nodes and then edges, with no render in between.
  const latest = useRef(selection);
  useEffect(() => {
    latest.current = selection;
  }, [selection]);
  const commit = (next: Selection) => {
    latest.current = next;
    select(next);
  };
  return {
    dragPositions,
    onNodesChange: useCallbackRef((changes: NodeChange<FlowNode>[]) => {
      const moved = new Map<string, CanvasPosition>();
      let ended = false;
      for (const change of changes) {
        if (change.type !== "position" || !change.position) continue;
        moved.set(change.id, change.position);
        ended ||= change.dragging === false;
      }
      if (moved.size > 0 && ended) onMove?.(moved);
      if (moved.size > 0) setDragPositions(ended ? NONE : moved);
      if (changes.some((change) => change.type === "select")) {
        commit({ ...latest.current, nodes: applySelection(latest.current.nodes, changes) });
      }
    }),
    onEdgesChange: useCallbackRef((changes: EdgeChange<FlowEdge>[]) => {
      if (changes.some((change) => change.type === "select")) {
        commit({ ...latest.current, edges: applySelection(latest.current.edges, changes) });
      }
    }),
  };
}
