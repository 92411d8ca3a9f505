import "@xyflow/react/dist/base.css";
import "./canvas.css";

import { useComputedColorScheme } from "@mantine/core";
import { useUncontrolled } from "@mantine/hooks";
import {
  ReactFlow,
  ReactFlowProvider,
  useConnection,
  useOptionsStore,
  useViewportStore,
} from "@xyflow/react";
import { useMemo, useRef, useState, type ReactNode, type Ref } from "react";
import type { Graph } from "../editor/graph";
import { NODE_HEIGHT, withPositions } from "../editor/layout";
import { canvasText as text } from "../text/canvas";
import { CanvasContext, type CanvasOverlays, type EditHandlers } from "./context";
import { Find } from "./Find";
import type { Highlight } from "./flow";
import { EMPTY_SELECTION, type Selection } from "./selection";
import { NodeBox } from "./NodeBox";
import { isLarge } from "./culling";
import { FIT_READABLE, zoomLevelOf, FIT_ALL } from "./sizes";
import { Sketch } from "./Sketch";
import { usePointerHandlers } from "./usePointerHandlers";
import { useChanges } from "./useChanges";
import { useFlowElements } from "./useFlowElements";
import { useKeyboardNavigation, type CanvasHandle } from "./useKeyboardNavigation";
import { useVisibleElements } from "./useVisibleElements";
import type { GraphElement } from "./navigation";
import { ConnectionLine, Wire } from "./Wire";
import { ZoomButtons } from "./ZoomButtons";

export interface CanvasProps {
  /** The graph to render. Nodes without a position are placed automatically. */
  readonly graph: Graph;
  /** The accessible name. */
  readonly label?: string;
  /** The selection. If omitted, the canvas manages it. */
  readonly selection?: Selection;
  readonly onSelect?: (next: Selection) => void;
  /** Called on click or Enter on a node or edge. */
  readonly onOpen?: (element: GraphElement) => void;
  /** Overlays for nodes and edges. Keep the object stable: a new one re-renders everything. */
  readonly overlays?: CanvasOverlays;
  /** Highlights. A new function is re-evaluated for every element. */
  readonly nodeHighlight?: (id: string) => Highlight | undefined;
  readonly edgeHighlight?: (id: string) => Highlight | undefined;
  /** Editing callbacks. Without them the canvas is read-only. */
  readonly edit?: EditHandlers;
  /** Extra buttons next to the zoom controls. */
  readonly buttons?: ReactNode;
  readonly handle?: Ref<CanvasHandle>;
  /** Extra content rendered on the canvas. */
  readonly children?: ReactNode;
}

const NODE_TYPES = { box: NodeBox };
const EDGE_TYPES = { wire: Wire };
const NO_OVERLAYS: CanvasOverlays = {};

/** Extra node height for a line of metrics. */
const METRICS_HEIGHT = 20;

/**
 * Renders a graph that fills its parent, editable if `edit` is set. Arrow keys move along edges, `e` moves to
 * a node's outgoing edge, and Enter opens the selection.
 */
export function Canvas(props: CanvasProps) {
  return (
    <ReactFlowProvider>
      <CanvasContent {...props} />
    </ReactFlowProvider>
  );
}

function CanvasContent(props: CanvasProps) {
  const {
    label = text.label,
    overlays = NO_OVERLAYS,
    nodeHighlight,
    edgeHighlight,
    edit,
    onOpen,
    buttons,
    handle,
  } = props;
  const graph = useMemo(() => withPositions(props.graph), [props.graph]);
  const [selection, select] = useUncontrolled<Selection>({
    ...(props.selection ? { value: props.selection } : {}),
    defaultValue: EMPTY_SELECTION,
    ...(props.onSelect ? { onChange: props.onSelect } : {}),
  });
  const root = useRef<HTMLDivElement>(null);
  const scheme = useComputedColorScheme("light");
  const isConnecting = useConnection((connection) => connection.inProgress);
  const zoomLevel = useViewportStore((store) => zoomLevelOf(store.transform[2]));
  const { dragPositions, onNodesChange, onEdgesChange } = useChanges(selection, select, edit?.onMove);
  const [isFinding, setFinding] = useState(false);
  const onFind = () => setFinding(true);
  const keys = { graph, root, selection, select, onOpen, onFind, handle };
  const { tabStop, goTo, onKeyDown, onFocus } = useKeyboardNavigation(keys);
  const height = NODE_HEIGHT + (overlays.Metrics ? METRICS_HEIGHT : 0);
  const { nodes, edges } = useFlowElements({
    graph,
    selection,
    dragPositions,
    tabStop,
    height,
    nodeHighlight,
    edgeHighlight,
  });
  const panning = useViewportStore((store) => store.paneDragging);
  // While an edge is being drawn, each node shows whether it is a valid target.
  const sketched = isLarge(nodes) && zoomLevel === "dots" && !isConnecting && !edit?.pending;
  const { shown, onPointer } = useVisibleElements({ nodes, edges }, sketched);
  const domNode = useOptionsStore((store) => store.domNode);
  const context = useMemo(
    // `EdgeLabelRenderer` does the same, but repeats the lookup for every edge on every move.
    () => ({
      overlays,
      edit,
      labels: sketched ? undefined : (domNode?.querySelector(".react-flow__edgelabel-renderer") ?? undefined),
    }),
    [overlays, edit, sketched, domNode],
  );
  const pointerHandlers = usePointerHandlers(edit, onOpen);
  return (
    <CanvasContext value={context}>
      <div
        ref={root}
        className="canvas"
        data-size={zoomLevel}
        data-sketch={sketched || undefined}
        data-moving={panning || dragPositions.size > 0 || undefined}
        data-drawing={isConnecting || undefined}
        data-pending={edit?.pending !== undefined || undefined}
        onKeyDown={onKeyDown}
        onFocus={onFocus}
        onPointerMove={onPointer}
        onPointerUp={onPointer}
      >
        <ReactFlow
          aria-label={`${label}: ${text.size(nodes.length, edges.length)}`}
          nodes={shown.nodes}
          edges={shown.edges}
          nodeTypes={NODE_TYPES}
          edgeTypes={EDGE_TYPES}
          connectionLineComponent={ConnectionLine}
          forceColorMode={scheme}
          fitView
          // With a selection, zoom in enough to read it. Otherwise fit the whole graph.
          fitViewOptions={selection.nodes.size + selection.edges.size > 0 ? FIT_READABLE : FIT_ALL}
          minZoom={0.04}
          maxZoom={1.5}
          nodesDraggable={edit !== undefined}
          nodesConnectable={edit !== undefined}
          nodesFocusable={false}
          edgesFocusable={false}
          elevateEdgesOnSelect={false}
          connectOnClick={false}
          disableKeyboardA11y
          deleteKeyCode={null}
          zoomOnDoubleClick={false}
          onNodesChange={onNodesChange}
          onEdgesChange={onEdgesChange}
          {...pointerHandlers}
        >
          {sketched && <Sketch nodes={nodes} edges={edges} />}
          <ZoomButtons>
            <Find graph={graph} opened={isFinding} onChange={setFinding} onFound={(node) => goTo({ node })} />
            {buttons}
          </ZoomButtons>
          {props.children}
        </ReactFlow>
      </div>
    </CanvasContext>
  );
}
