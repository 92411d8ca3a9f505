import { useQuery } from "@tanstack/react-query";
import { connectionQuery, connectorQuery } from "../../../api/connections";
import type { Graph } from "../../../editor/graph";
import type { Schema } from "../../../forms/schema";
import { member, scalar } from "../../../format/exact";

/** A workflow's source, as far as its tables are concerned. */
export function useTableSource(graph: Graph) {
  const id = graph.nodes.find((node) => node.type === "source")?.ref_id ?? "";
  const { data: source } = useQuery({ ...connectionQuery("sources", id), enabled: id !== "" });
  const type = scalar(member(source?.document, "type"));
  const { data: connector } = useQuery({ ...connectorQuery("source", type), enabled: type !== "" });

  const config = member(source?.document, "config");
  const tables = member(config, "tables");
  return {
    id,
    takesSnapshots: (connector?.schema as Schema | undefined)?.properties?.["snapshot"] !== undefined,
    /** A file's table can be neither verified nor read again. */
    isFile: member(config, "infer_types") === true,
    tables: Array.isArray(tables) ? tables.map(scalar) : [],
  };
}

export type TableSource = ReturnType<typeof useTableSource>;
