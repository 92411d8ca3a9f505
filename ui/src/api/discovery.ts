import { isObject, member, parseExact, type Json, type JsonObject } from "../format/exact";
import { api, data, csrfHeader, type Schemas } from "./client";
import { probeRequest, type Side } from "./connections";

export type Dataset = Omit<Schemas["Dataset"], "columns">;
export type Finding = Schemas["Finding"];

/** A database table column. */
export interface Column {
  readonly name: string;
  /** The generic type: `integer`, `text`, `bytes` and so on. */
  readonly kind: string;
  /** Whether the column is an array of that type. */
  readonly list?: boolean;
  readonly key?: boolean;
  readonly nullable?: boolean;
  /** The database's own type name. */
  readonly native?: string;
}

/** A table's columns and first rows. Numbers keep full precision. */
export interface Sample {
  readonly columns: readonly Column[];
  readonly rows: readonly Json[];
}

/** The result for a table that does not exist. */
const NO_TABLE: Sample = { columns: [], rows: [] };

const DIRECTION = { sources: "source", sinks: "sink" } as const;

/** Lists the datasets that a source or sink can see. */
export async function listDatasets(side: Side, document: JsonObject): Promise<readonly Dataset[]> {
  const probe = probeRequest(document);
  const params = {
    ...csrfHeader,
    path: { direction: DIRECTION[side] },
    query: { ...probe.query, brief: true },
  };
  const request = api.POST("/api/connectors/{direction}/discover", {
    params,
    ...probe.body,
  });
  return (await data(request)).datasets;
}

/** The columns of a table and, for a source, its first rows. */
export async function sampleTable(side: Side, document: JsonObject, sample: string): Promise<Sample> {
  const probe = probeRequest(document);
  const query = { ...probe.query, brief: true, sample, messages: SAMPLE_ROWS };
  const request = api.POST("/api/connectors/{direction}/discover", {
    params: { ...csrfHeader, path: { direction: DIRECTION[side] }, query },
    ...probe.body,
    parseAs: "text",
  });
  const response = parseExact(await data<string>(request));
  const [dataset] = listOf(member(response, "datasets"));
  if (dataset === undefined) return NO_TABLE;
  const columns = listOf(member(dataset, "columns")).filter(isObject) as unknown as Column[];
  return { columns, rows: listOf(member(response, "sample")).map((row) => member(row, "payload") ?? null) };
}

/** Number of rows in a preview. */
const SAMPLE_ROWS = 5;

const listOf = (value: Json | undefined): readonly Json[] => (Array.isArray(value) ? value : []);
