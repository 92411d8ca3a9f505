import { lazy, Suspense, useMemo } from "react";
import { useStore, type StoreApi } from "zustand";
import { Canvas } from "../../../canvas/Canvas";
import type { Selection, Tone } from "../../../canvas/flow";
import type { Picked } from "../../../canvas/walk";
import type { Graph } from "../../../editor/graph";
import type { Json } from "../../../format/exact";
import { liveText } from "../../../text/live";
import type { Path } from "../journey/path";
import { LIVE } from "./beside";
import { ValuesProvider } from "./useValues";
import type { Values } from "./values";

const NotePapers = lazy(() =>
  import("../../../canvas/NotePapers").then((module) => ({ default: module.NotePapers })),
);

/** The highlights encoded as a string, which changes only when a highlight does. */
function tones(values: Values): string {
  const told = [...values.nodes].flatMap(([id, { standing }]): [string, Tone][] => {
    if (standing === "failed" || standing === "stalled") return [[id, "bad"]];
    return standing === "blocked" ? [[id, "blocked"]] : [];
  });
  return JSON.stringify(told);
}

/** The graph with live metrics, or with only one message's path highlighted. */
export function Picture({
  graph,
  store,
  selected,
  path,
  onOpen,
  notes,
}: {
  graph: Graph;
  store: StoreApi<Values>;
  selected: Picked | undefined;
  path: Path | undefined;
  onOpen: (picked: Picked) => void;
  notes: Json | undefined;
}) {
  const told = useStore(store, tones);
  const nodeTone = useMemo(() => {
    if (path) {
      return (id: string): Tone | undefined =>
        path.failed.has(id) ? "bad" : path.nodes.has(id) ? undefined : "blocked";
    }
    const all = new Map(JSON.parse(told) as [string, Tone][]);
    return (id: string) => all.get(id);
  }, [path, told]);
  const edgeTone = useMemo(
    () => path && ((id: string): Tone | undefined => (path.edges.has(id) ? undefined : "blocked")),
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
        beside={LIVE}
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
