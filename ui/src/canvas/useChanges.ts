import { useCallbackRef } from "@mantine/hooks";
import type { EdgeChangeset, NodeChangeset, SelectionChange } from "@xyflow/react";
import { useEffect, useRef, useState } from "react";
import type { CanvasPosition } from "../editor/layout";
import type { FlowNode, FlowEdge } from "./flow";
import type { Selection } from "./selection";

const NONE: ReadonlyMap<string, CanvasPosition> = new Map();

/** Applies additions and removals to a set of IDs. */
function applySelection(
  before: ReadonlySet<string>,
  changes: readonly SelectionChange[],
): ReadonlySet<string> {
  const ids = new Set(before);
  for (const change of changes) {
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
    onNodesChange: useCallbackRef((changes: NodeChangeset<FlowNode>) => {
      const moved = new Map<string, CanvasPosition>();
      let ended = false;
      for (const change of changes.getByType("position")) {
        if (!change.position) continue;
        moved.set(change.id, change.position);
        ended ||= change.dragging === false;
      }
      if (moved.size > 0 && ended) onMove?.(moved);
      if (moved.size > 0) setDragPositions(ended ? NONE : moved);
      const selections = changes.getByType("select");
      if (selections.length > 0) {
        commit({ ...latest.current, nodes: applySelection(latest.current.nodes, selections) });
      }
    }),
    onEdgesChange: useCallbackRef((changes: EdgeChangeset<FlowEdge>) => {
      const selections = changes.getByType("select");
      if (selections.length > 0) {
        commit({ ...latest.current, edges: applySelection(latest.current.edges, selections) });
      }
    }),
  };
}
