import type { Column } from "../api/discovery";

/** A source column's target, or none if it is skipped. */
export interface Match {
  readonly source: Column;
  readonly target: string | undefined;
}

/** Normalizes a name, so that `customerId`, `customer_id` and `Customer-ID` are equal. */
export const normalizeName = (name: string) =>
  name
    .normalize("NFKC")
    .toLowerCase()
    .replaceAll(/[\s_.-]+/g, "");

/**
 * Suggests a target for each column: by exact name first, then by normalized name. No target is used twice,
 * and ambiguous matches are skipped.
 */
export function suggestMatches(source: readonly Column[], target: readonly Column[]): Match[] {
  const free = new Set(target.map((column) => column.name));
  const targets = new Map<string, string>();
  for (const { name } of source) if (free.delete(name)) targets.set(name, name);
  for (const { name } of source) {
    if (targets.has(name)) continue;
    const similar = [...free].filter((item) => normalizeName(item) === normalizeName(name));
    const [only] = similar;
    if (only === undefined || similar.length > 1) continue;
    free.delete(only);
    targets.set(name, only);
  }
  return source.map((column) => ({ source: column, target: targets.get(column.name) }));
}

/**
 * Lossless conversions between types. Text accepts everything except bytes, and every type accepts itself.
 */
const CONVERTIBLE_FROM: Readonly<Record<string, readonly string[]>> = {
  integer: [],
  unsigned: [],
  decimal: ["integer", "unsigned"],
  float: ["integer", "unsigned", "decimal"],
  instant: ["date_time", "date"],
  date_time: ["instant", "date"],
  time_offset: ["time"],
};

/** Whether a target column can hold every value of a source column. */
export function canHold(source: Column, target: Column): boolean {
  if (source.kind === "bytes") return target.kind === "bytes" && !source.list && !target.list;
  // For unknown types, the database parses the text itself.
  if (!target.list && ["text", "json", "other"].includes(target.kind)) return true;
  if ((source.list ?? false) !== (target.list ?? false)) return false;
  return source.kind === target.kind || (CONVERTIBLE_FROM[target.kind]?.includes(source.kind) ?? false);
}

/** Like `canHold`, for explicit column mappings, where bytes arrive as unmarked base64 text. */
export const canHoldMapped = (source: Column, target: Column) =>
  source.kind !== "bytes" && canHold(source, target);

/** Required columns that are not mapped. Includes columns with defaults, which discovery does not report. */
export function unmappedColumns(target: readonly Column[], mapped: ReadonlySet<string>): string[] {
  const isRequired = (column: Column) => column.key === true || column.nullable !== true;
  return target.filter((column) => isRequired(column) && !mapped.has(column.name)).map(({ name }) => name);
}
