import type { Dataset } from "../api/discovery";

/** A list row: a schema or a table. */
export interface Row {
  readonly key: string;
  readonly schema: string;
  /** The schema's total table count, ignoring the search. */
  readonly tables: number;
  readonly table?: Dataset;
}

/** Tables that match every search word, grouped by schema if there are schemas. */
export function matchingRows(datasets: readonly Dataset[], search: string): Row[] {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  const schemas = new Map<string, Dataset[]>();
  const sizes = new Map<string, number>();
  for (const dataset of datasets) {
    sizes.set(dataset.schema, (sizes.get(dataset.schema) ?? 0) + 1);
    const name = `${dataset.schema}.${dataset.name}`.toLowerCase();
    if (!words.every((word) => name.includes(word))) continue;
    const existing = schemas.get(dataset.schema);
    if (existing) existing.push(dataset);
    else schemas.set(dataset.schema, [dataset]);
  }
  return [...schemas].flatMap(([schema, tables]) => [
    ...(schema === "" ? [] : [{ key: `${schema}.`, schema, tables: sizes.get(schema) ?? 0 }]),
    ...tables.map((table) => ({ key: `${schema}.${table.name}`, schema, tables: 1, table })),
  ]);
}
