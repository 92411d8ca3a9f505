import { useQueries, type UseQueryResult } from "@tanstack/react-query";
import { createContext, useContext, useMemo } from "react";
import { connectionQuery, type LoadedConnection } from "../api/connections";
import { draftedFor } from "../editor/drafted";
import type { Graph } from "../editor/graph";
import type { JsonObject } from "../format/exact";

/** The source and sink documents that a graph references, by node ID. */
export type ConnectionsByNode = ReadonlyMap<string, JsonObject>;

const documents = (results: readonly UseQueryResult<LoadedConnection>[]) =>
  results.map((result) => result.data?.document);

/** The `sources` and `sinks` of the draft being edited, which take precedence over the saved ones. */
export const DraftedContext = createContext<JsonObject>({});

/** Loads the sources and sinks that a graph references (at most 65). */
export function useConnections(graph: Graph, draftedLists?: JsonObject): ConnectionsByNode {
  const inherited = useContext(DraftedContext);
  const lists = draftedLists ?? inherited;
  const references = useMemo(
    () =>
      graph.nodes.flatMap((node) => {
        const { id, type, ref_id } = node;
        if ((type !== "source" && type !== "sink") || !ref_id) return [];
        return [{ id, side: `${type}s` as const, ref_id, drafted: draftedFor(lists, node) }];
      }),
    [graph.nodes, lists],
  );
  const loaded = useQueries({
    queries: references.map(({ side, ref_id, drafted }) => ({
      ...connectionQuery(side, ref_id),
      enabled: !drafted,
    })),
    combine: documents,
  });
  return useMemo(() => {
    const byNode = new Map<string, JsonObject>();
    for (const [index, { id, drafted }] of references.entries()) {
      // A provisional ID means nothing to the user.
      const document = drafted?.isNew ? { ...drafted.value, id: "" } : (drafted?.value ?? loaded[index]);
      if (document) byNode.set(id, document);
    }
    return byNode;
  }, [references, loaded]);
}
