import { useQueries, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useMemo } from "react";
import { useStore } from "zustand";
import { briefConnectorsQuery, connectorQuery, type Connector } from "../../api/connections";
import { useConnections } from "../../canvas/useConnections";
import { positionedGraphOf, type DraftStore } from "../../editor/draft";
import { listOf, SIDES } from "../../editor/drafted";
import type { Graph } from "../../editor/graph";
import { guarantees, type Guarantee } from "../../editor/guarantee";
import { isObject, member, scalar, type Json, type JsonObject } from "../../format/exact";

const optionalText = (value: Json | undefined) => scalar(value) || undefined;

export interface DraftView {
  readonly document: JsonObject;
  readonly graph: Graph;
  /** The draft's `sources` and `sinks`. Unchanged by edits to the graph. */
  readonly drafted: JsonObject;
  readonly connectors: readonly Connector[];
  readonly guarantees: ReadonlyMap<string, Guarantee>;
}

/** A draft's document and the state derived from it. `liveBuffer` is the type of the running buffer. */
export function useGraph(draft: DraftStore, liveBuffer: string | undefined): DraftView {
  const document = useStore(draft, (state) => state.document);
  const graph = positionedGraphOf(document);
  const { sources = null, sinks = null } = document;
  const connectors = useConnectors(document);
  const drafted = useMemo(() => ({ sources, sinks }), [sources, sinks]);
  const connections = useConnections(graph, drafted);
  const edgeGuarantees = useMemo(() => {
    const types = new Map(graph.nodes.map((node) => [node.id, node.type]));
    const require = document["require"];
    return guarantees({
      graph,
      acknowledge: optionalText(document["acknowledge"]),
      // Without a `buffer` key, a workflow that runs on the cluster buffer stays on it.
      buffer:
        optionalText(member(document["buffer"], "type")) ??
        (liveBuffer === "cluster" ? liveBuffer : undefined),
      require: isObject(require)
        ? { repeats: optionalText(require["repeats"]), confirms: optionalText(require["confirms"]) }
        : undefined,
      connectorOf: (id) => {
        const type = scalar(connections.get(id)?.["type"]);
        return connectors.find(
          (connector) => connector.type === type && connector.direction === types.get(id),
        );
      },
    });
  }, [document, graph, connections, connectors, liveBuffer]);
  return { document, graph, drafted, connectors, guarantees: edgeGuarantees };
}

const loadedOnly = (results: UseQueryResult<Connector>[]) => results.flatMap(({ data }) => data ?? []);

/** All connectors. Schemas are large, so only those that the draft's forms have loaded are complete. */
function useConnectors(document: JsonObject): readonly Connector[] {
  const { data: brief } = useQuery(briefConnectorsQuery);
  const complete = useQueries({
    queries: SIDES.flatMap((side) =>
      [...new Set(listOf(document, side).map((item) => scalar(item["type"])))].map((type) => ({
        ...connectorQuery(side === "sources" ? "source" : "sink", type),
        enabled: false,
      })),
    ),
    combine: loadedOnly,
  });
  return useMemo(
    () =>
      (brief ?? []).map(
        (connector) =>
          complete.find(
            ({ direction, type }) => direction === connector.direction && type === connector.type,
          ) ?? connector,
      ),
    [brief, complete],
  );
}
