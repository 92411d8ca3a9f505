import { useRef } from "react";
import type { Connector } from "../../api/connections";
import type { InsertionPoint } from "../../canvas/context";
import type { Selection } from "../../canvas/selection";
import type { GraphElement } from "../../canvas/navigation";
import { workingConfig } from "../../editor/defaults";
import { onGraph, type DraftStore } from "../../editor/draft";
import { provisionalId, withDrafted } from "../../editor/drafted";
import { add, updateNode, insert, remove, rename, type Graph } from "../../editor/graph";
import type { PaletteItem } from "../../editor/kinds";
import { positionInserted, autoLayout, type CanvasPosition } from "../../editor/layout";
import { withNotesAlong } from "../../editor/notes";
import type { JsonObject } from "../../format/exact";

/** Actions on a draft's graph. Each is one undo step. */
export function useActions(
  workflow: string,
  draft: DraftStore,
  { onAdded }: { onAdded: (id: string, needsInput: boolean) => void },
) {
  const addCount = useRef(0);
  const { edit } = draft.getState();
  const graph = (to: (graph: Graph) => Graph, undoGroup?: string) => edit(onGraph(to), undoGroup);
  /** An edit that repositions nodes automatically, moving their notes too. */
  const editWithNotes = (to: (graph: Graph) => Graph, undoGroup?: string) =>
    edit(withNotesAlong(onGraph(to)), undoGroup);

  /** Sets the source or sink that a step references. */
  const setReference = (id: string, ref_id: string, undoGroup?: string) =>
    graph((before) => updateNode(before, id, (node) => ({ ...node, ref_id })), undoGroup);

  /** Gives a step a new source or sink, which exists only in the draft until that is published. */
  const createConnector = (node: string, connector: Connector, undoGroup?: string) => {
    const id = provisionalId();
    const value = { id, type: connector.type, config: workingConfig(connector, workflow) ?? {} };
    edit((document) => withDrafted(document, `${connector.direction}s`, id, value), undoGroup ?? id);
    setReference(node, id, undoGroup ?? id);
  };

  return {
    setReference,
    createConnector,
    add: (item: PaletteItem, insertionPoint: InsertionPoint | undefined, position?: CanvasPosition) => {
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
      if (connector) createConnector(id, connector, undoGroup);
      onAdded(id, !connector || !workingConfig(connector, workflow));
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
