import { lazy, Suspense, useMemo } from "react";
import { useStore, type StoreApi } from "zustand";
import { Canvas } from "../../../canvas/Canvas";
import type { Selection, Highlight } from "../../../canvas/flow";
import type { GraphElement } from "../../../canvas/navigation";
import type { Graph } from "../../../editor/graph";
import type { Json } from "../../../format/exact";
import { liveText } from "../../../text/live";
import type { Path } from "../trace/path";
import { LIVE_OVERLAYS } from "./overlays";
import { ValuesProvider } from "./useValues";
import type { Values } from "./values";

const NotePapers = lazy(() =>
  import("../../../canvas/StickyNotes").then((module) => ({ default: module.StickyNotes })),
);

/** The highlights encoded as a string, which changes only when a highlight does. */
function tones(values: Values): string {
  const highlights = [...values.nodes].flatMap(([id, { health }]): [string, Highlight][] => {
    if (health === "failed" || health === "stalled") return [[id, "bad"]];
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
  onOpen: (picked: GraphElement) => void;
  notes: Json | undefined;
}) {
  const healthTones = useStore(store, tones);
  const nodeTone = useMemo(() => {
    if (path) {
      return (id: string): Highlight | undefined =>
        path.failed.has(id) ? "bad" : path.nodes.has(id) ? undefined : "blocked";
    }
    const all = new Map(JSON.parse(healthTones) as [string, Highlight][]);
    return (id: string) => all.get(id);
  }, [path, healthTones]);
  const edgeTone = useMemo(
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
        label={liveText.picture.title}
        beside={LIVE_OVERLAYS}
        selection={selection}
        nodeTone={nodeTone}
        {...(edgeTone ? { edgeTone } : {})}
        onOpen={onOpen}
      >
        {notes !== undefined && (
          <Suspense>
            <NotePapers notes={notes} />
          </Suspense>
        )}
      </Canvas>
    </ValuesProvider>
  );
}
