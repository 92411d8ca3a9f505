import type { Column } from "../api/discovery";
import { isObject, scalar, type Json } from "../format/exact";

/** Maximum characters per cell. */
const CHARS_MAX = 60;

/** A cell's text, or a description of a value that has no text. */
export type Cell =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "null" }
  | { readonly kind: "binary"; readonly bytes: number };

/** Converts a value to a cell. Long values are truncated at a character boundary. */
export function cellOf(value: Json | undefined, column: Column | undefined): Cell {
  if (value === undefined || value === null) return { kind: "null" };
  if (column?.kind === "bytes" && !column.list && typeof value === "string") {
    const padding = /=*$/.exec(value)?.[0].length ?? 0;
    return { kind: "binary", bytes: (value.length / 4) * 3 - padding };
  }
  const text = scalar(value);
  if (text.length <= CHARS_MAX) return { kind: "text", text };
  return {
    kind: "text",
    text: `${Array.from(text.slice(0, CHARS_MAX * 2))
      .slice(0, CHARS_MAX)
      .join("")}…`,
  };
}

/** A sample's columns: the declared ones, then any others found in its rows. */
export function headersOf(columns: readonly Column[], rows: readonly Json[]): string[] {
  const names = new Set(columns.map((column) => column.name));
  for (const row of rows) if (isObject(row)) for (const name of Object.keys(row)) names.add(name);
  return [...names];
}
