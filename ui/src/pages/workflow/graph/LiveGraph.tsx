import { lazy, Suspense, useMemo } from "react";
import { useStore, type StoreApi } from "zustand";
import { Canvas } from "../../../canvas/Canvas";
import type { Highlight } from "../../../canvas/flow";
import type { Selection } from "../../../canvas/selection";
import type { GraphElement } from "../../../canvas/navigation";
import type { Graph } from "../../../editor/graph";
import type { Json } from "../../../format/exact";
import { liveText } from "../../../text/live";
import type { Path } from "../trace/path";
import { LIVE_OVERLAYS } from "./overlays";
import { ValuesProvider } from "./useValues";
import type { Values } from "./values";

const StickyNotes = lazy(() =>
  import("../../../canvas/StickyNotes").then((module) => ({ default: module.StickyNotes })),
);

/** The highlights encoded as a string, which changes only when a highlight does. */
function encodeHighlights(values: Values): string {
  const highlights = [...values.nodes].flatMap(([id, { health }]): [string, Highlight][] => {
    if (health === "failed" || health === "stalled") return [[id, "error"]];
    return health === "blocked" ? [[id, "blocked"]] : [];
  });
  return JSON.stringify(highlights);
}

/** The graph with live metrics, or with only one message's path highlighted. */
export function LiveGraph({
  graph,
  store,
  selected,
  path,
  onOpen,
  notes,
}: {
  graph: Graph;
  store: StoreApi<Values>;
  selected: GraphElement | undefined;
  path: Path | undefined;
  onOpen: (element: GraphElement) => void;
  notes: Json | undefined;
}) {
  const encodedHighlights = useStore(store, encodeHighlights);
  const nodeHighlight = useMemo(() => {
    if (path) {
      return (id: string): Highlight | undefined =>
        path.failed.has(id) ? "error" : path.nodes.has(id) ? undefined : "blocked";
    }
    const all = new Map(JSON.parse(encodedHighlights) as [string, Highlight][]);
    return (id: string) => all.get(id);
  }, [path, encodedHighlights]);
  const edgeHighlight = useMemo(
    () => path && ((id: string): Highlight | undefined => (path.edges.has(id) ? undefined : "blocked")),
    [path],
  );
  const selection = useMemo(
    (): Selection => ({
      nodes: new Set(selected && "node" in selected ? [selected.node] : []),
      edges: new Set(selected && "edge" in selected ? [selected.edge] : []),
    }),
    [selected],
  );
  return (
    <ValuesProvider value={store}>
      <Canvas
        graph={graph}
        label={liveText.graph.title}
        overlays={LIVE_OVERLAYS}
        selection={selection}
        nodeHighlight={nodeHighlight}
        {...(edgeHighlight ? { edgeHighlight } : {})}
        onOpen={onOpen}
      >
        {notes !== undefined && (
          <Suspense>
            <StickyNotes notes={notes} />
          </Suspense>
        )}
      </Canvas>
    </ValuesProvider>
  );
}
