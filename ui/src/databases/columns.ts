import type { Column } from "../api/discovery";
import { member, scalar, type Json } from "../format/exact";
import type { Match } from "./match";

/** A column entry in a sink's configuration. */
export interface ColumnEntry {
  readonly source_field: string;
  readonly target_column: string;
  readonly is_primary_key?: true;
  readonly data_type?: string;
}

/**
 * Builds the entry for a match. The primary key comes from the target, or else the source. A new column gets
 * the source's type.
 */
function entryOf(source: Column, to: string, target: readonly Column[]): ColumnEntry {
  const targetColumn = target.find((column) => column.name === to);
  const isKey = (targetColumn ?? source).key === true;
  return {
    source_field: source.name,
    target_column: to,
    ...(isKey ? { is_primary_key: true as const } : {}),
    ...(targetColumn === undefined && source.native ? { data_type: source.native } : {}),
  };
}

/** Builds the configuration entries for the matches. */
export const entriesOf = (matches: readonly Match[], target: readonly Column[]): ColumnEntry[] =>
  matches.flatMap((match) =>
    match.target === undefined ? [] : [entryOf(match.source, match.target, target)],
  );

const mapsColumn = (entry: Json, column: string) => scalar(member(entry, "source_field")) === column;

/** The configured target of a source column. */
export function targetOf(entries: readonly Json[], column: string): string | undefined {
  const entry = entries.find((entry) => mapsColumn(entry, column));
  return entry === undefined ? undefined : scalar(member(entry, "target_column"));
}

/** Returns the entries with one column remapped or skipped. The others are unchanged. */
export function remapColumn(
  entries: readonly Json[],
  source: Column,
  to: string | undefined,
  target: readonly Column[],
): Json[] {
  const index = entries.findIndex((entry) => mapsColumn(entry, source.name));
  const replacement = to === undefined ? [] : [entryOf(source, to, target) as unknown as Json];
  return index === -1 ? [...entries, ...replacement] : entries.toSpliced(index, 1, ...replacement);
}
