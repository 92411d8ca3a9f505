import { useMemo, useState } from "react";
import type { Graph } from "../editor/graph";
import type { CanvasPosition } from "../editor/layout";
import {
  boxes,
  reuseBoxes,
  reuseWires,
  wires,
  type BoxNode,
  type Selection,
  type Highlight,
  type WireEdge,
} from "./flow";
import { useConnections } from "./useConnections";

interface FlowOptions {
  readonly graph: Graph;
  readonly selection: Selection;
  readonly moving: ReadonlyMap<string, CanvasPosition>;
  readonly entry: string | undefined;
  readonly height: number;
  readonly nodeTone: ((id: string) => Highlight | undefined) | undefined;
  readonly edgeTone: ((id: string) => Highlight | undefined) | undefined;
}

/** The React Flow elements for a graph. Unchanged elements keep their identity, so they do not re-render. */
export function useFlowElements(options: FlowOptions): { nodes: BoxNode[]; edges: WireEdge[] } {
  const { graph, selection, moving, entry, height, nodeTone, edgeTone } = options;
  const ends = useConnections(graph);
  const nodes = useMemo(
    () => boxes({ graph, ends, selected: selection.nodes, moving, entry, height, tone: nodeTone }),
    [graph, ends, selection.nodes, moving, entry, height, nodeTone],
  );
  const edges = useMemo(() => wires(graph, selection.edges, edgeTone), [graph, selection.edges, edgeTone]);
  return { nodes: useKept(nodes, reuseBoxes), edges: useKept(edges, reuseWires) };
}

function useKept<T>(next: T[], keep: (before: readonly T[], next: readonly T[]) => T[]): T[] {
  const [last, setLast] = useState({ fresh: next, kept: next });
  if (last.fresh === next) return last.kept;
  const reused = keep(last.kept, next);
  setLast({ fresh: next, kept: reused });
  return reused;
}
