import { useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { connectionsQuery } from "../../api/connections";
import type { Schema } from "../../forms/schema";

/** Maximum sinks offered. */
const SINKS = { page: 1, limit: 200 } as const;

/** Offers sink IDs wherever a configuration references a sink. */
export function withSinks(schema: Schema, ids: readonly string[]): Schema {
  const properties = Object.entries(schema.properties ?? {}).map(([name, property]): [string, Schema] => {
    if (property["x-refers"] !== "sink" || ids.length === 0) return [name, property];
    const choice = { enum: [...ids] };
    return [
      name,
      property.items ? { ...property, items: { ...property.items, ...choice } } : { ...property, ...choice },
    ];
  });
  return { ...schema, properties: Object.fromEntries(properties) };
}

/** A connection's schema, with all other sinks offered for its sink references. */
export function useReferences(schema: Schema | undefined, id: string): Schema | undefined {
  const hasReferences = Object.values(schema?.properties ?? {}).some((item) => item["x-refers"] === "sink");
  const { data } = useQuery({ ...connectionsQuery("sinks", SINKS), enabled: hasReferences });
  return useMemo(() => {
    if (!schema || !hasReferences) return schema;
    return withSinks(schema, data?.data.map((sink) => sink.id).filter((item) => item !== id) ?? []);
  }, [schema, hasReferences, data, id]);
}
