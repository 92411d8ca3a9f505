import { notifications } from "@mantine/notifications";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { useMemo, useRef, useState } from "react";
import type { EditHandlers, EdgeStart, InsertionPoint } from "../../canvas/context";
import { EMPTY_SELECTION, selectOnly, type Selection } from "../../canvas/selection";
import type { CanvasHandle } from "../../canvas/useKeyboardNavigation";
import type { GraphElement } from "../../canvas/navigation";
import { onGraph, positionedGraphOf } from "../../editor/draft";
import {
  branches,
  connect,
  graphOf,
  openBranches,
  subgraph,
  connectionError,
  connectionErrors,
  remove,
  type Graph,
} from "../../editor/graph";
import type { PaletteItem } from "../../editor/kinds";
import { parseNotes } from "../../editor/note";
import { notesNear, removeNotes } from "../../editor/notes";
import { move } from "../../editor/layout";
import { pointerSegments } from "../../format/jsonLocation";
import { editorText as text } from "../../text/editor";
import { serializeFragment, parseFragment, pasteInto, sizeOf } from "./clipboard";
import { useNotes } from "./notes/useNotes";
import type { EditorSearch } from "./search";
import type { EditSession } from "./session";
import { singleSelected, useActions } from "./useActions";

/** The state of the open step picker. */
export interface PickerState {
  readonly insertionPoint: InsertionPoint | undefined;
  /** The screen position to anchor to. */
  readonly anchor: DOMRect;
  /** Only existing steps are offered, as the target of an edge. */
  readonly isConnecting: boolean;
}

/** A focus target that means the test message button instead of a field. */
export const FOCUS_SEND_BUTTON = "send";

const ids = (all: readonly { readonly id: string }[]) => new Set(all.map(({ id }) => id));

/** Where a new edge starts: the node's first unconnected branch, or else its first branch. */
function edgeStartOf(graph: Graph, id: string): EdgeStart | undefined {
  const node = graph.nodes.find((node) => node.id === id);
  if (!node || node.type === "sink") return undefined;
  return { from: id, branch: [...openBranches(graph, id), ...branches(node)][0] };
}

/** The screen position of a node or edge, clamped to the canvas bounds. */
function screenRectOf(element: GraphElement | undefined): DOMRect {
  const [item, id] = element && "edge" in element ? ["edge", element.edge] : ["node", element?.node ?? ""];
  const domElement = document.querySelector(`.react-flow__${item}[data-id="${CSS.escape(id)}"]`);
  const canvasRect = (document.querySelector(".canvas") ?? document.body).getBoundingClientRect();
  if (!domElement) return canvasRect;
  const { x, y, width, height } = domElement.getBoundingClientRect();
  const inView = (start: number, length: number, from: number, to: number) =>
    Math.max(from, Math.min(start, to - length));
  return new DOMRect(
    inView(x, width, canvasRect.left, canvasRect.right),
    inView(y, height, canvasRect.top, canvasRect.bottom),
    width,
    height,
  );
}

/** The editor's selection, panel and picker state, and its actions. */
export function useWorkbench(session: EditSession) {
  const { id, draft } = session;
  const search = useSearch({ from: "/inside/workflows/$id/edit" });
  const navigate = useNavigate();
  const canvas = useRef<CanvasHandle>(null);
  const [selection, setSelection] = useState<Selection>(() => {
    if (search.node !== undefined) return selectOnly({ node: search.node });
    return search.edge === undefined ? EMPTY_SELECTION : selectOnly({ edge: search.edge });
  });
  const [picker, setPicker] = useState<PickerState>();
  /** The pointer of the field to focus. A node's pointer means its first field. */
  const [focusPointer, setFocusPointer] = useState<string>();
  /** Incremented when a form's value changes externally. */
  const [resetKey, setResetKey] = useState(0);

  const show = (next: EditorSearch) =>
    void navigate({ to: "/workflows/$id/edit", params: { id }, search: next, replace: true });
  const open = (element: GraphElement) => {
    setFocusPointer(undefined);
    show(element);
  };
  const close = () => {
    const element = singleSelected(selection);
    setPicker(undefined);
    show({});
    if (element) requestAnimationFrame(() => canvas.current?.goTo(element));
  };
  const currentGraph = () => graphOf(draft.getState().document);

  const actions = useActions(id, draft, {
    onAdded: (node, needsInput) => {
      setPicker(undefined);
      setSelection({ nodes: new Set([node]), edges: new Set() });
      open({ node });
      if (needsInput) setFocusPointer(node);
      requestAnimationFrame(() => {
        if (needsInput) canvas.current?.reveal(node);
        else canvas.current?.goTo({ node });
      });
    },
  });

  const select = (next: Selection) => {
    setSelection(next);
    const element = singleSelected(next);
    // The open panel follows the selection, so that arrow keys step through each node's settings.
    if (element && (search.node ?? search.edge) !== undefined) open(element);
  };

  const openPicker = (isConnecting: boolean) => {
    const element = singleSelected(selection);
    const insertionPoint =
      element && ("edge" in element ? element : edgeStartOf(currentGraph(), element.node));
    // A sink has no outputs, and an edge must start at a node.
    if ((element && !insertionPoint) || (isConnecting && (!insertionPoint || "edge" in insertionPoint)))
      return;
    setPicker({ insertionPoint, anchor: screenRectOf(element), isConnecting });
  };

  const clearSelection = () => {
    setSelection(EMPTY_SELECTION);
    show({});
  };

  const removeSelection = (target: Selection) => {
    if (target.nodes.size + target.edges.size === 0) return;
    actions.remove(target);
    clearSelection();
  };

  /** The content to copy: the focused note, or else the selected nodes and their adjacent notes. */
  const selectedFragment = () => {
    const graph = positionedGraphOf(draft.getState().document);
    const all = parseNotes(draft.getState().document["notes"]);
    const note = document.activeElement?.closest<HTMLElement>("[data-note]")?.dataset["note"];
    return note === undefined
      ? { graph: subgraph(graph, selection.nodes), notes: notesNear(graph, all, selection.nodes) }
      : { graph: { nodes: [], edges: [] }, notes: all.filter((item) => item.id === note) };
  };

  const copy = () => {
    const fragment = selectedFragment();
    if (fragment.graph.nodes.length + fragment.notes.length === 0) return undefined;
    notifications.show({ message: text.copied(sizeOf(fragment)) });
    return serializeFragment(fragment);
  };

  const withFormReset = (run: () => void) => () => {
    run();
    setResetKey((before) => before + 1);
  };

  const target = picker?.insertionPoint;
  /**
   * The canvas's editing callbacks. Stable while no picker is open, because a new object re-renders all
   * nodes.
   */
  const editing = useMemo((): EditHandlers => {
    const graph = () => graphOf(draft.getState().document);
    const change = (to: (before: Graph) => Graph) => draft.getState().edit(onGraph(to));
    return {
      connectionError: (edge) => connectionError(graph(), edge),
      onConnect: (edge) => {
        change((before) => connect(before, edge));
        setPicker(undefined);
      },
      onMove: (positions) => change((before) => move(before, positions)),
      onAdd: (insertionPoint, anchor) => setPicker({ insertionPoint, anchor, isConnecting: false }),
      pending:
        target && "from" in target
          ? { ...target, invalidTargets: connectionErrors(graph(), target) }
          : undefined,
    };
  }, [target, draft]);

  return {
    search,
    show,
    open,
    close,
    canvas,
    selection,
    select,
    picker,
    setPicker,
    focusPointer,
    setFocusPointer,
    resetKey,
    editing,
    actions,
    notes: useNotes(draft, canvas),
    /** Where a palette item goes: after the selection, or after the only unconnected output. */
    insertionPointFor: (item: PaletteItem): InsertionPoint | undefined => {
      if (item.node.type === "source") return undefined;
      const element = singleSelected(selection);
      if (element && "node" in element) return edgeStartOf(currentGraph(), element.node);
      const graph = currentGraph();
      const open = graph.nodes.flatMap(({ id: from }) =>
        openBranches(graph, from).map((branch) => ({ from, branch })),
      );
      return open.length === 1 ? open[0] : undefined;
    },
    /** Opens a node and scrolls it into view. */
    openTestMessage: (node: string) => {
      setSelection(selectOnly({ node }));
      show({ node });
      setFocusPointer(FOCUS_SEND_BUTTON);
      requestAnimationFrame(() => canvas.current?.reveal(node));
    },
    remove: (element: GraphElement) => removeSelection(selectOnly(element)),
    undo: withFormReset(() => draft.temporal.getState().undo()),
    redo: withFormReset(() => draft.temporal.getState().redo()),
    /** Navigates to a validation error. */
    goToProblem: (pointer: string) => {
      const [list, index] = pointerSegments(pointer);
      const { nodes, edges } = currentGraph();
      const node = list === "nodes" ? nodes[Number(index)] : undefined;
      const edge = list === "edges" ? edges[Number(index)] : undefined;
      if (node) open({ node: node.id });
      else if (edge) open({ edge: edge.id });
      else show({ settings: true });
      setFocusPointer(pointer);
      // A form that was just added shows its errors only once it is opened again.
      setResetKey((before) => before + 1);
    },
    keys: {
      add: () => openPicker(false),
      connect: () => openPicker(true),
      remove: () => removeSelection(selection),
      selectAll: () =>
        setSelection({ nodes: new Set(currentGraph().nodes.map((node) => node.id)), edges: new Set() }),
      copy,
      cut: () => {
        const fragment = selectedFragment();
        const cut = copy();
        if (cut === undefined) return undefined;
        const toRemove = { nodes: ids(fragment.graph.nodes), edges: EMPTY_SELECTION.edges };
        const { edit } = draft.getState();
        const graph = onGraph((before) => remove(before, toRemove.nodes, toRemove.edges));
        edit((before) => removeNotes(graph(before), ids(fragment.notes)));
        if (toRemove.nodes.size > 0) clearSelection();
        return cut;
      },
      paste: (clipboardText: string) => {
        const fragment = parseFragment(clipboardText);
        if (!fragment) return void notifications.show({ message: text.notGraph, color: "yellow" });
        draft.getState().edit((before) => {
          const updated = pasteInto(before, fragment);
          setSelection({ nodes: updated.ids, edges: new Set() });
          return updated.document;
        });
        notifications.show({ message: text.pasted(sizeOf(fragment)) });
      },
    },
  };
}

export type WorkbenchState = ReturnType<typeof useWorkbench>;
