import { useQueries, type UseQueryResult } from "@tanstack/react-query";
import { useMemo } from "react";
import { connectionQuery, type LoadedConnection } from "../api/connections";
import type { Graph } from "../editor/graph";
import type { JsonObject } from "../format/exact";

/** The source and sink documents that a graph references, by node ID. */
export type ConnectionsByNode = ReadonlyMap<string, JsonObject>;

const documents = (results: readonly UseQueryResult<LoadedConnection>[]) =>
  results.map((result) => result.data?.document);

/** Loads the sources and sinks that a graph references (at most 65). */
export function useConnections(graph: Graph): ConnectionsByNode {
  const references = useMemo(
    () =>
      graph.nodes.flatMap(({ id, type, ref_id }) =>
        (type === "source" || type === "sink") && ref_id ? [{ id, side: `${type}s` as const, ref_id }] : [],
      ),
    [graph.nodes],
  );
  const loaded = useQueries({
    queries: references.map(({ side, ref_id }) => connectionQuery(side, ref_id)),
    combine: documents,
  });
  return useMemo(
    () =>
      new Map(references.flatMap(({ id }, index) => (loaded[index] ? [[id, loaded[index]] as const] : []))),
    [references, loaded],
  );
}
