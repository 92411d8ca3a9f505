import { notifications } from "@mantine/notifications";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { useMemo, useRef, useState } from "react";
import type { EditHandlers, EdgeStart, InsertionPoint } from "../../canvas/context";
import { EMPTY_SELECTION, type Selection } from "../../canvas/flow";
import { selectOnly, type CanvasHandle } from "../../canvas/useKeyboardNavigation";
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
import { notesIn } from "../../editor/note";
import { notesAt, removeNotes } from "../../editor/notes";
import { move } from "../../editor/layout";
import { pointerSegments } from "../../format/jsonLocation";
import { editorText as text } from "../../text/editor";
import { serializeFragment, parseFragment, pasteInto, sizeOf } from "./clipboard";
import { useNotes } from "./notes/useNotes";
import type { EditorSearch } from "./search";
import type { EditSession } from "./session";
import { single, useActions } from "./useActions";

/** The state of the open step picker. */
export interface PickerState {
  readonly spot: InsertionPoint | undefined;
  /** The screen position to anchor to. */
  readonly at: DOMRect;
  /** Only existing steps are offered, as the target of an edge. */
  readonly isWire: boolean;
}

/** A focus target that means the test message button instead of a field. */
export const SENDING = "send";

const ids = (all: readonly { readonly id: string }[]) => new Set(all.map(({ id }) => id));

/** Where a new edge starts: the node's first unconnected branch, or else its first branch. */
function endOf(graph: Graph, id: string): EdgeStart | undefined {
  const node = graph.nodes.find((each) => each.id === id);
  if (!node || node.type === "sink") return undefined;
  return { from: id, branch: [...openBranches(graph, id), ...branches(node)][0] };
}

/** The screen position of a node or edge, clamped to the canvas bounds. */
function placeOnScreen(picked: GraphElement | undefined): DOMRect {
  const [kind, id] = picked && "edge" in picked ? ["edge", picked.edge] : ["node", picked?.node ?? ""];
  const found = document.querySelector(`.react-flow__${kind}[data-id="${CSS.escape(id)}"]`);
  const picture = (document.querySelector(".canvas") ?? document.body).getBoundingClientRect();
  if (!found) return picture;
  const { x, y, width, height } = found.getBoundingClientRect();
  const inView = (start: number, length: number, from: number, to: number) =>
    Math.max(from, Math.min(start, to - length));
  return new DOMRect(
    inView(x, width, picture.left, picture.right),
    inView(y, height, picture.top, picture.bottom),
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
  /** The connector types being created, by node. */
  const [creatingTypes, setCreatingTypes] = useState<Readonly<Record<string, string | undefined>>>({});
  /** The pointer of the field to focus. A node's pointer means its first field. */
  const [focusPointer, setFocusPointer] = useState<string>();
  /** Incremented when a form's value changes externally. */
  const [round, setRound] = useState(0);

  const show = (next: EditorSearch) =>
    void navigate({ to: "/workflows/$id/edit", params: { id }, search: next, replace: true });
  const open = (picked: GraphElement) => {
    setFocusPointer(undefined);
    show(picked);
  };
  const close = () => {
    const element = single(selection);
    setPicker(undefined);
    show({});
    if (element) requestAnimationFrame(() => canvas.current?.go(element));
  };
  const now = () => graphOf(draft.getState().document);

  const actions = useActions(id, draft, {
    onAdded: (node, needs) => {
      setPicker(undefined);
      setSelection({ nodes: new Set([node]), edges: new Set() });
      setCreatingTypes((before) => ({ ...before, [node]: needs?.type }));
      open({ node });
      const type = now().nodes.find((each) => each.id === node)?.type;
      const isPlain = type === "source" || type === "sink";
      const needsWords = needs !== undefined || !isPlain;
      if (needsWords) setFocusPointer(node);
      requestAnimationFrame(() => {
        if (needsWords) canvas.current?.reveal(node);
        else canvas.current?.go({ node });
      });
    },
  });

  const select = (next: Selection) => {
    setSelection(next);
    const one = single(next);
    // The open panel follows the selection, so that arrow keys step through each node's settings.
    if (one && (search.node ?? search.edge) !== undefined) open(one);
  };

  const openPicker = (isWire: boolean) => {
    const element = single(selection);
    const insertionPoint = element && ("edge" in element ? element : endOf(now(), element.node));
    // A sink has no outputs, and an edge must start at a node.
    if ((element && !insertionPoint) || (isWire && (!insertionPoint || "edge" in insertionPoint))) return;
    setPicker({ spot: insertionPoint, at: placeOnScreen(element), isWire });
  };

  const leave = () => {
    setSelection(EMPTY_SELECTION);
    show({});
  };

  const takeOut = (out: Selection) => {
    if (out.nodes.size + out.edges.size === 0) return;
    actions.remove(out);
    leave();
  };

  /** The content to copy: the focused note, or else the selected nodes and their adjacent notes. */
  const marked = () => {
    const graph = positionedGraphOf(draft.getState().document);
    const all = notesIn(draft.getState().document["notes"]);
    const note = document.activeElement?.closest<HTMLElement>("[data-note]")?.dataset["note"];
    return note === undefined
      ? { graph: subgraph(graph, selection.nodes), notes: notesAt(graph, all, selection.nodes) }
      : { graph: { nodes: [], edges: [] }, notes: all.filter((each) => each.id === note) };
  };

  const copy = () => {
    const chosen = marked();
    if (chosen.graph.nodes.length + chosen.notes.length === 0) return undefined;
    notifications.show({ message: text.copied(sizeOf(chosen)) });
    return serializeFragment(chosen);
  };

  const again = (run: () => void) => () => {
    run();
    setRound((before) => before + 1);
  };

  const spot = picker?.spot;
  /**
   * The canvas's editing callbacks. Stable while no picker is open, because a new object re-renders all
   * nodes.
   */
  const editing = useMemo((): EditHandlers => {
    const graph = () => graphOf(draft.getState().document);
    const change = (to: (before: Graph) => Graph) => draft.getState().edit(onGraph(to));
    return {
      refusal: (wire) => connectionError(graph(), wire),
      onConnect: (wire) => {
        change((before) => connect(before, wire));
        setPicker(undefined);
      },
      onMove: (positions) => change((before) => move(before, positions)),
      onAdd: (insertionPoint, anchor) => setPicker({ spot: insertionPoint, at: anchor, isWire: false }),
      pending: spot && "from" in spot ? { ...spot, refused: connectionErrors(graph(), spot) } : undefined,
    };
  }, [spot, draft]);

  return {
    search,
    show,
    open,
    close,
    canvas,
    selection,
    select,
    asked: picker,
    setAsked: setPicker,
    making: creatingTypes,
    make: (node: string, type: string | undefined) =>
      setCreatingTypes((before) => ({ ...before, [node]: type })),
    wanted: focusPointer,
    setWanted: setFocusPointer,
    round,
    editing,
    actions,
    notes: useNotes(draft, canvas),
    /** Where a palette item goes: after the selection, or after the only unconnected output. */
    spotFor: (kind: PaletteItem): InsertionPoint | undefined => {
      if (kind.node.type === "source") return undefined;
      const element = single(selection);
      if (element && "node" in element) return endOf(now(), element.node);
      const graph = now();
      const open = graph.nodes.flatMap(({ id: from }) =>
        openBranches(graph, from).map((branch) => ({ from, branch })),
      );
      return open.length === 1 ? open[0] : undefined;
    },
    /** Opens a node and scrolls it into view. */
    lead: (node: string) => {
      setSelection(selectOnly({ node }));
      show({ node });
      setFocusPointer(SENDING);
      requestAnimationFrame(() => canvas.current?.reveal(node));
    },
    remove: (picked: GraphElement) => takeOut(selectOnly(picked)),
    undo: again(() => draft.temporal.getState().undo()),
    redo: again(() => draft.temporal.getState().redo()),
    /** Navigates to a validation error. */
    go: (pointer: string) => {
      const [list, index] = pointerSegments(pointer);
      const { nodes, edges } = now();
      const node = list === "nodes" ? nodes[Number(index)] : undefined;
      const edge = list === "edges" ? edges[Number(index)] : undefined;
      if (node) open({ node: node.id });
      else if (edge) open({ edge: edge.id });
      else show({ settings: true });
      setFocusPointer(pointer);
    },
    keys: {
      add: () => openPicker(false),
      connect: () => openPicker(true),
      remove: () => takeOut(selection),
      selectAll: () => setSelection({ nodes: new Set(now().nodes.map((node) => node.id)), edges: new Set() }),
      copy,
      cut: () => {
        const chosen = marked();
        const cut = copy();
        if (cut === undefined) return undefined;
        const toRemove = { nodes: ids(chosen.graph.nodes), edges: EMPTY_SELECTION.edges };
        const { edit } = draft.getState();
        const graph = onGraph((before) => remove(before, toRemove.nodes, toRemove.edges));
        edit((before) => removeNotes(graph(before), ids(chosen.notes)));
        if (toRemove.nodes.size > 0) leave();
        return cut;
      },
      paste: (clipboardText: string) => {
        const found = parseFragment(clipboardText);
        if (!found) return void notifications.show({ message: text.notGraph, color: "yellow" });
        draft.getState().edit((before) => {
          const updated = pasteInto(before, found);
          setSelection({ nodes: updated.ids, edges: new Set() });
          return updated.document;
        });
        notifications.show({ message: text.pasted(sizeOf(found)) });
      },
    },
  };
}

export type WorkbenchState = ReturnType<typeof useWorkbench>;
