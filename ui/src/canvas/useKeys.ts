import { useReactFlow, useStore, useStoreApi } from "@xyflow/react";
import {
  useEffect,
  useImperativeHandle,
  useState,
  type FocusEvent,
  type KeyboardEvent,
  type Ref,
  type RefObject,
} from "react";
import { flushSync } from "react-dom";
import type { Graph } from "../editor/graph";
import { NODE_HEIGHT, NODE_WIDTH, placeOf, type Place } from "../editor/layout";
import type { Selection } from "./flow";
import { READABLE } from "./sizes";
import { isStep, leaving, walk, type Picked } from "./walk";

/** What a page can ask of the picture. */
export interface CanvasHandle {
  /** Goes to a node or an edge: it is selected, has the focus, and is in view. */
  readonly go: (to: Picked) => void;
  /** Brings a node into view. */
  readonly reveal: (id: string) => void;
  /** The place in the picture that is at a point of the window. */
  readonly placeAt: (x: number, y: number) => Place;
}

interface Given {
  readonly graph: Graph;
  readonly root: RefObject<HTMLDivElement | null>;
  readonly selection: Selection;
  readonly select: (next: Selection) => void;
  readonly onOpen: ((what: Picked) => void) | undefined;
  readonly onFind: () => void;
  readonly handle: Ref<CanvasHandle> | undefined;
}

/** The node or edge that an element is; nothing where it is within one. */
export function pickedAt(target: EventTarget): Picked | undefined {
  if (!(target instanceof Element)) return undefined;
  const id = target.getAttribute("data-id");
  if (id === null) return undefined;
  if (target.classList.contains("react-flow__node")) return { node: id };
  return target.classList.contains("react-flow__edge") ? { edge: id } : undefined;
}

/** One thing, selected. */
export const only = (picked: Picked): Selection =>
  "node" in picked
    ? { nodes: new Set([picked.node]), edges: new Set() }
    : { nodes: new Set(), edges: new Set([picked.edge]) };

/** Going through the picture by keys; Tab comes to one node of it, not to each of five hundred. */
export function useKeys({ graph, root, selection, select, onOpen, onFind, handle }: Given) {
  const [last, setLast] = useState<string>();
  const reveal = useReveal(graph);
  const [selected] = selection.nodes;
  const entry =
    [selected, last].find((id) => graph.nodes.some((node) => node.id === id)) ?? graph.nodes[0]?.id;
  const go = (to: Picked) => {
    const [kind, id] = "node" in to ? ["node", to.node] : ["edge", to.edge];
    // Of a large graph it may come into the page only by being selected.
    flushSync(() => select(only(to)));
    const found = root.current?.querySelector<HTMLElement | SVGElement>(
      `.react-flow__${kind}[data-id="${CSS.escape(id)}"]`,
    );
    if ("node" in to) reveal(to.node);
    found?.focus({ preventScroll: true });
  };
  const { screenToFlowPosition, fitView } = useReactFlow();
  useImperativeHandle(handle, () => ({
    go,
    reveal: (id) => {
      // The whole picture if it can be read, else as much of it as is near.
      if (reveal(id)) void fitView(READABLE).then(() => reveal(id));
    },
    placeAt: (x, y) => screenToFlowPosition({ x, y }),
  }));
  // A panel that opens beside the picture must not hide what it is about.
  const width = useStore((store) => store.width);
  useEffect(() => {
    if (selected !== undefined && selection.nodes.size === 1) reveal(selected);
    // eslint-disable-next-line react-hooks/exhaustive-deps -- only when the room changes, not while somebody pans
  }, [width]);
  return {
    entry,
    go,
    onFocus: (event: FocusEvent) => {
      const at = pickedAt(event.target);
      if (at && "node" in at) setLast(at.node);
    },
    onKeyDown: (event: KeyboardEvent) => {
      const at = pickedAt(event.target);
      if (!at || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.key === "Enter") onOpen?.(at);
      else if (isStep(event.key)) {
        const to = walk(graph, at, event.key);
        if (to) go(to);
      } else if (event.key === "e" && "node" in at) {
        const [edge] = leaving(graph, at.node);
        if (edge !== undefined) go({ edge });
      } else if (event.key === "f") onFind();
      else return;
      event.preventDefault();
    },
  };
}

/** Room between what is revealed and the border, in pixels; behind a node is where the next one is added. */
const MARGIN = 24;
const BEHIND = 56;

/** Moves the picture by as little as brings a node into view, and says whether it had to. */
function useReveal(graph: Graph): (id: string) => boolean {
  const flow = useReactFlow();
  const store = useStoreApi();
  return (id) => {
    const node = graph.nodes.find((each) => each.id === id);
    const place = node && placeOf(node);
    if (!place) return false;
    const { width, height } = store.getState();
    const { x, y, zoom } = flow.getViewport();
    const lacks = (from: number, length: number, room: number) =>
      Math.max(0, MARGIN - from) - Math.max(0, from + length + MARGIN - room);
    const dx = lacks(x + place.x * zoom, (NODE_WIDTH + BEHIND) * zoom, width);
    const dy = lacks(y + place.y * zoom, NODE_HEIGHT * zoom, height);
    if (dx === 0 && dy === 0) return false;
    void flow.setViewport({ x: x + dx, y: y + dy, zoom });
    return true;
  };
}
