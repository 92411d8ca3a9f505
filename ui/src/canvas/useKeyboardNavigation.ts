import { useReactFlow, useReactFlowStoreApi, useViewportStore } from "@xyflow/react";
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
import { NODE_HEIGHT, NODE_WIDTH, positionOf, type CanvasPosition } from "../editor/layout";
import { selectOnly, type Selection } from "./selection";
import { FIT_READABLE } from "./sizes";
import { isNavigationKey, outgoingEdges, navigationTarget, type GraphElement } from "./navigation";

/** The canvas's imperative API. */
export interface CanvasHandle {
  /** Selects, focuses and reveals a node or edge. */
  readonly goTo: (to: GraphElement) => void;
  /** Scrolls a node into view. */
  readonly reveal: (id: string) => void;
  /** Converts window coordinates to canvas coordinates. */
  readonly toCanvasPosition: (x: number, y: number) => CanvasPosition;
}

interface NavigationOptions {
  readonly graph: Graph;
  readonly root: RefObject<HTMLDivElement | null>;
  readonly selection: Selection;
  readonly select: (next: Selection) => void;
  readonly onOpen: ((element: GraphElement) => void) | undefined;
  readonly onFind: () => void;
  readonly handle: Ref<CanvasHandle> | undefined;
}

/** The node or edge that a DOM element represents; `undefined` for elements nested inside one. */
export function elementAt(target: EventTarget): GraphElement | undefined {
  if (!(target instanceof Element)) return undefined;
  const id = target.getAttribute("data-id");
  if (id === null) return undefined;
  if (target.classList.contains("react-flow__node")) return { node: id };
  return target.classList.contains("react-flow__edge") ? { edge: id } : undefined;
}

/** Keyboard navigation. Only one node is in the tab order, however many there are. */
export function useKeyboardNavigation({
  graph,
  root,
  selection,
  select,
  onOpen,
  onFind,
  handle,
}: NavigationOptions) {
  const [last, setLast] = useState<string>();
  const reveal = useReveal(graph);
  const [selected] = selection.nodes;
  const tabStop =
    [selected, last].find((id) => graph.nodes.some((node) => node.id === id)) ?? graph.nodes[0]?.id;
  const goTo = (to: GraphElement) => {
    const [kind, id] = "node" in to ? ["node", to.node] : ["edge", to.edge];
    // In a large graph, the element may not be mounted until it is selected.
    flushSync(() => select(selectOnly(to)));
    const domElement = root.current?.querySelector<HTMLElement | SVGElement>(
      `.react-flow__${kind}[data-id="${CSS.escape(id)}"]`,
    );
    if ("node" in to) reveal(to.node);
    domElement?.focus({ preventScroll: true });
  };
  const { screenToFlowPosition, fitView } = useReactFlow();
  useImperativeHandle(handle, () => ({
    goTo,
    reveal: (id) => {
      // Fit the whole graph if it stays readable, otherwise the area around the node.
      if (reveal(id)) void fitView(FIT_READABLE).then(() => reveal(id));
    },
    toCanvasPosition: (x, y) => screenToFlowPosition({ x, y }),
  }));
  // A side panel must not hide the element that it describes.
  const width = useViewportStore((store) => store.width);
  useEffect(() => {
    if (selected !== undefined && selection.nodes.size === 1) reveal(selected);
    // eslint-disable-next-line react-hooks/exhaustive-deps -- run only on resize, not while the user pans
  }, [width]);
  return {
    tabStop,
    goTo,
    onFocus: (event: FocusEvent) => {
      const element = elementAt(event.target);
      if (element && "node" in element) setLast(element.node);
    },
    onKeyDown: (event: KeyboardEvent) => {
      const element = elementAt(event.target);
      if (!element || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.key === "Enter") onOpen?.(element);
      else if (isNavigationKey(event.key)) {
        const to = navigationTarget(graph, element, event.key);
        if (to) goTo(to);
      } else if (event.key === "e" && "node" in element) {
        const [edge] = outgoingEdges(graph, element.node);
        if (edge !== undefined) goTo({ edge });
      } else if (event.key === "f") onFind();
      else return;
      event.preventDefault();
    },
  };
}

/** Margins around a revealed node, in pixels. The larger one leaves room for the add button. */
const MARGIN = 24;
const ADD_BUTTON_MARGIN = 56;

/** Pans just enough to reveal a node, and returns whether it had to. */
function useReveal(graph: Graph): (id: string) => boolean {
  const flow = useReactFlow();
  const { viewportStore } = useReactFlowStoreApi();
  return (id) => {
    const node = graph.nodes.find((node) => node.id === id);
    const position = node && positionOf(node);
    if (!position) return false;
    const { width, height } = viewportStore.getState();
    const { x, y, zoom } = flow.getViewport();
    const overflow = (from: number, length: number, available: number) =>
      Math.max(0, MARGIN - from) - Math.max(0, from + length + MARGIN - available);
    const dx = overflow(x + position.x * zoom, (NODE_WIDTH + ADD_BUTTON_MARGIN) * zoom, width);
    const dy = overflow(y + position.y * zoom, NODE_HEIGHT * zoom, height);
    if (dx === 0 && dy === 0) return false;
    void flow.setViewport({ x: x + dx, y: y + dy, zoom });
    return true;
  };
}
