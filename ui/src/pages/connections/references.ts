import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { connectionsQuery } from "../../api/connections";
import type { Schema } from "../../forms/schema";

/** Maximum sinks offered. */
const SINKS = { page: 1, limit: 200 } as const;

/** Offers sink IDs wherever a configuration references a sink. */
export function withSinks(schema: Schema, ids: readonly string[]): Schema {
  const properties = Object.entries(schema.properties ?? {}).map(([name, each]): [string, Schema] => {
    if (each["x-refers"] !== "sink" || ids.length === 0) return [name, each];
    const choice = { enum: [...ids] };
    return [name, each.items ? { ...each, items: { ...each.items, ...choice } } : { ...each, ...choice }];
  });
  return { ...schema, properties: Object.fromEntries(properties) };
}

/** A connection's schema, with all other sinks offered for its sink references. */
export function useReferences(schema: Schema | undefined, id: string): Schema | undefined {
  const names = Object.values(schema?.properties ?? {}).some((each) => each["x-refers"] === "sink");
  const { data } = useQuery({ ...connectionsQuery("sinks", SINKS), enabled: names });
  return useMemo(() => {
    if (!schema || !names) return schema;
    return withSinks(schema, data?.data.map((sink) => sink.id).filter((each) => each !== id) ?? []);
  }, [schema, names, data, id]);
}
