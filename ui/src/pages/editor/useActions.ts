import { useQueryClient } from "@tanstack/react-query";
import { useRef } from "react";
import { createWithFreeId, type Connector } from "../../api/connections";
import type { InsertionPoint } from "../../canvas/context";
import type { Selection } from "../../canvas/flow";
import type { GraphElement } from "../../canvas/navigation";
import { workingConfig } from "../../editor/defaults";
import { onGraph, type DraftStore } from "../../editor/draft";
import { add, updateNode, insert, remove, rename, type Graph } from "../../editor/graph";
import type { PaletteItem } from "../../editor/kinds";
import { positionInserted, autoLayout, type CanvasPosition } from "../../editor/layout";
import { withNotesAlong } from "../../editor/notes";
import type { JsonObject } from "../../format/exact";

/** Actions on a draft's graph. Each is one undo step. */
export function useActions(
  workflow: string,
  draft: DraftStore,
  { onAdded }: { onAdded: (id: string, pendingConnector: Connector | undefined) => void },
) {
  const client = useQueryClient();
  const addCount = useRef(0);
  const { edit } = draft.getState();
  const graph = (to: (graph: Graph) => Graph, undoGroup?: string) => edit(onGraph(to), undoGroup);
  /** An edit that repositions nodes automatically, moving their notes too. */
  const editWithNotes = (to: (graph: Graph) => Graph, undoGroup?: string) =>
    edit(withNotesAlong(onGraph(to)), undoGroup);

  /** Sets the source or sink that a step references. */
  const setReference = (id: string, ref_id: string, undoGroup?: string) =>
    graph((before) => updateNode(before, id, (node) => ({ ...node, ref_id })), undoGroup);

  return {
    setReference,
    add: async (item: PaletteItem, insertionPoint: InsertionPoint | undefined, position?: CanvasPosition) => {
      addCount.current += 1;
      const undoGroup = `add ${addCount.current}`;
      let id = "";
      editWithNotes((before) => {
        const node = { ...item.node, ...position };
        const updated =
          insertionPoint && "edge" in insertionPoint
            ? insert(before, insertionPoint.edge, node)
            : add(before, node, insertionPoint);
        ({ id } = updated);
        return insertionPoint && "edge" in insertionPoint
          ? positionInserted(updated.graph, id)
          : updated.graph;
      }, undoGroup);
      const { connector } = item;
      const config = connector && workingConfig(connector, workflow);
      onAdded(id, config ? undefined : connector);
      if (!config) return;
      const side = `${connector.direction}s` as const;
      try {
        const connection = { type: connector.type, config };
        setReference(
          id,
          (await createWithFreeId(side, connection, `${workflow}-${connector.type}`)).id,
          undoGroup,
        );
        await client.invalidateQueries({ queryKey: [side] });
      } catch {
        // Fall back to the form, which shows the error.
        onAdded(id, connector);
      }
    },
    autoLayout: () => editWithNotes(autoLayout),
    remove: ({ nodes, edges }: Selection) => graph((before) => remove(before, nodes, edges)),
    rename: (id: string, to: string) => graph((before) => rename(before, id, to)),
    configure: (id: string, config: JsonObject, undoGroup: string) =>
      graph((before) => updateNode(before, id, (node) => ({ ...node, config })), undoGroup),
  };
}

export type Actions = ReturnType<typeof useActions>;

/** The selected element, if exactly one is selected. */
export function singleSelected({ nodes, edges }: Selection): GraphElement | undefined {
  const [[node], [edge]] = [nodes, edges];
  if (nodes.size + edges.size !== 1) return undefined;
  return node !== undefined ? { node } : edge !== undefined ? { edge } : undefined;
}
