import { useMemo, useState } from "react";
import type { Graph } from "../editor/graph";
import type { CanvasPosition } from "../editor/layout";
import {
  toFlowNodes,
  reuseNodes,
  reuseEdges,
  toFlowEdges,
  type FlowNode,
  type Highlight,
  type FlowEdge,
} from "./flow";
import type { Selection } from "./selection";
import { useConnections } from "./useConnections";

interface FlowOptions {
  readonly graph: Graph;
  readonly selection: Selection;
  readonly dragPositions: ReadonlyMap<string, CanvasPosition>;
  readonly tabStop: string | undefined;
  readonly height: number;
  readonly nodeHighlight: ((id: string) => Highlight | undefined) | undefined;
  readonly edgeHighlight: ((id: string) => Highlight | undefined) | undefined;
}

/** The React Flow elements for a graph. Unchanged elements keep their identity, so they do not re-render. */
export function useFlowElements(options: FlowOptions): { nodes: FlowNode[]; edges: FlowEdge[] } {
  const { graph, selection, dragPositions, tabStop, height, nodeHighlight, edgeHighlight } = options;
  const connections = useConnections(graph);
  const nodes = useMemo(
    () =>
      toFlowNodes({
        graph,
        connections,
        selected: selection.nodes,
        dragPositions,
        tabStop,
        height,
        highlight: nodeHighlight,
      }),
    [graph, connections, selection.nodes, dragPositions, tabStop, height, nodeHighlight],
  );
  const edges = useMemo(
    () => toFlowEdges(graph, selection.edges, edgeHighlight),
    [graph, selection.edges, edgeHighlight],
  );
  return { nodes: useReused(nodes, reuseNodes), edges: useReused(edges, reuseEdges) };
}

function useReused<T>(next: T[], reuse: (before: readonly T[], next: readonly T[]) => T[]): T[] {
  const [last, setLast] = useState({ input: next, output: next });
  if (last.input === next) return last.output;
  const reused = reuse(last.output, next);
  setLast({ input: next, output: reused });
  return reused;
}
