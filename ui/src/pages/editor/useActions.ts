import { useQueryClient } from "@tanstack/react-query";
import { useRef } from "react";
import { createNamed, type Connector } from "../../api/connections";
import type { InsertionPoint } from "../../canvas/context";
import type { Selection } from "../../canvas/flow";
import type { GraphElement } from "../../canvas/navigation";
import { workingConfig } from "../../editor/defaults";
import { onGraph, type DraftStore } from "../../editor/draft";
import { add, change, insert, remove, rename, type Graph } from "../../editor/graph";
import type { PaletteItem } from "../../editor/kinds";
import { positionInserted, autoLayout, type CanvasPosition } from "../../editor/layout";
import { withNotesAlong } from "../../editor/notes";
import type { JsonObject } from "../../format/exact";

/** Actions on a draft's graph. Each is one undo step. */
export function useActions(
  workflow: string,
  draft: DraftStore,
  { onAdded }: { onAdded: (id: string, needs: Connector | undefined) => void },
) {
  const client = useQueryClient();
  const steps = useRef(0);
  const { edit } = draft.getState();
  const graph = (to: (graph: Graph) => Graph, step?: string) => edit(onGraph(to), step);
  /** An edit that repositions nodes automatically, moving their notes too. */
  const moving = (to: (graph: Graph) => Graph, step?: string) => edit(withNotesAlong(onGraph(to)), step);

  /** Sets the source or sink that a step references. */
  const refer = (id: string, ref_id: string, step?: string) =>
    graph((before) => change(before, id, (node) => ({ ...node, ref_id })), step);

  return {
    refer,
    add: async (kind: PaletteItem, spot: InsertionPoint | undefined, position?: CanvasPosition) => {
      steps.current += 1;
      const step = `add ${steps.current}`;
      let id = "";
      moving((before) => {
        const node = { ...kind.node, ...position };
        const updated = spot && "edge" in spot ? insert(before, spot.edge, node) : add(before, node, spot);
        ({ id } = updated);
        return spot && "edge" in spot ? positionInserted(updated.graph, id) : updated.graph;
      }, step);
      const { connector } = kind;
      const config = connector && workingConfig(connector, workflow);
      onAdded(id, config ? undefined : connector);
      if (!config) return;
      const side = `${connector.direction}s` as const;
      try {
        const connection = { type: connector.type, config };
        refer(id, (await createNamed(side, connection, `${workflow}-${connector.type}`)).id, step);
        await client.invalidateQueries({ queryKey: [side] });
      } catch {
        // Fall back to the form, which shows the error.
        onAdded(id, connector);
      }
    },
    tidy: () => moving(autoLayout),
    remove: ({ nodes, edges }: Selection) => graph((before) => remove(before, nodes, edges)),
    rename: (id: string, to: string) => graph((before) => rename(before, id, to)),
    configure: (id: string, config: JsonObject, step: string) =>
      graph((before) => change(before, id, (node) => ({ ...node, config })), step),
  };
}

export type Actions = ReturnType<typeof useActions>;

/** The selected element, if exactly one is selected. */
export function single({ nodes, edges }: Selection): GraphElement | undefined {
  const [[node], [edge]] = [nodes, edges];
  if (nodes.size + edges.size !== 1) return undefined;
  return node !== undefined ? { node } : edge !== undefined ? { edge } : undefined;
}
