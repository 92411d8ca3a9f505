import { useMemo, useState } from "react";
import type { Graph } from "../editor/graph";
import type { Place } from "../editor/layout";
import {
  boxes,
  keptBoxes,
  keptWires,
  wires,
  type BoxNode,
  type Selection,
  type Tone,
  type WireEdge,
} from "./flow";
import { useEnds } from "./useEnds";

interface Given {
  readonly graph: Graph;
  readonly selection: Selection;
  readonly moving: ReadonlyMap<string, Place>;
  readonly entry: string | undefined;
  readonly height: number;
  readonly nodeTone: ((id: string) => Tone | undefined) | undefined;
  readonly edgeTone: ((id: string) => Tone | undefined) | undefined;
}

/** The React Flow elements for a graph. Unchanged elements keep their identity, so they do not re-render. */
export function useDrawn(given: Given): { nodes: BoxNode[]; edges: WireEdge[] } {
  const { graph, selection, moving, entry, height, nodeTone, edgeTone } = given;
  const ends = useEnds(graph);
  const nodes = useMemo(
    () => boxes({ graph, ends, selected: selection.nodes, moving, entry, height, tone: nodeTone }),
    [graph, ends, selection.nodes, moving, entry, height, nodeTone],
  );
  const edges = useMemo(() => wires(graph, selection.edges, edgeTone), [graph, selection.edges, edgeTone]);
  return { nodes: useKept(nodes, keptBoxes), edges: useKept(edges, keptWires) };
}

function useKept<T>(fresh: T[], keep: (before: readonly T[], fresh: readonly T[]) => T[]): T[] {
  const [last, setLast] = useState({ fresh, kept: fresh });
  if (last.fresh === fresh) return last.kept;
  const kept = keep(last.kept, fresh);
  setLast({ fresh, kept });
  return kept;
}
