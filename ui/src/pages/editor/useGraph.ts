import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { useStore } from "zustand";
import { briefConnectorsQuery, connectorsQuery, type Connector } from "../../api/connections";
import { useConnections } from "../../canvas/useConnections";
import { positionedGraphOf, type DraftStore } from "../../editor/draft";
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
  // The schemas are large, so they are used only once a form has loaded them.
  const brief = useQuery(briefConnectorsQuery);
  const full = useQuery({ ...connectorsQuery, enabled: false });
  const connectors = full.data ?? brief.data ?? NONE;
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

const NONE: readonly Connector[] = [];
