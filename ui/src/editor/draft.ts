import { temporal } from "zundo";
import { createStore } from "zustand";
import type { JsonObject } from "../format/exact";
import { graphOf, type Graph } from "./graph";
import { withPositions } from "./layout";

/** The editable state of a workflow. */
export interface Draft {
  readonly document: JsonObject;
  /** Edits the document. Consecutive edits with the same `undoGroup`, such as keystrokes, are undone together. */
  readonly edit: (change: (document: JsonObject) => JsonObject, undoGroup?: string) => void;
  /** Replaces the document with an equivalent one, without adding an undo step. */
  readonly replace: (document: JsonObject) => void;
}

/** Returns the document with a new graph, preserving key order. */
export function withGraph(document: JsonObject, graph: Graph): JsonObject {
  return { ...document, nodes: [...graph.nodes], edges: [...graph.edges] };
}

const graphCache = new WeakMap<JsonObject, Graph>();

/**
 * A document's graph with every node positioned. Cached per document, so that undo skips layout and
 * re-renders only what changed.
 */
export function positionedGraphOf(document: JsonObject): Graph {
  const graph = graphCache.get(document) ?? withPositions(graphOf(document));
  graphCache.set(document, graph);
  return graph;
}

/** Turns a graph edit into a document edit. Every node has a position before and after. */
export const onGraph = (change: (graph: Graph) => Graph) => (document: JsonObject) =>
  withGraph(document, withPositions(change(positionedGraphOf(document))));

/** Creates a draft store with undo history. */
export function createDraftStore(document: JsonObject) {
  let last: string | undefined;
  const store = createStore<Draft>()(
    temporal(
      (set) => ({
        document,
        edit: (change, undoGroup) => {
          const { pause, resume, futureStates } = store.temporal.getState();
          // An undo ends the current group of edits.
          const continuesGroup = undoGroup !== undefined && undoGroup === last && futureStates.length === 0;
          last = undoGroup;
          if (continuesGroup) pause();
          set((draft) => ({ document: change(draft.document) }));
          resume();
        },
        replace: (replacement) => {
          const { pause, resume } = store.temporal.getState();
          pause();
          set({ document: replacement });
          resume();
        },
      }),
      {
        partialize: ({ document: snapshot }) => ({ document: snapshot }),
        equality: (a, b) => a.document === b.document,
        limit: 1000,
      },
    ),
  );
  return store;
}

export type DraftStore = ReturnType<typeof createDraftStore>;
