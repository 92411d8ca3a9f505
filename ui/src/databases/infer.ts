import type { Column } from "../api/discovery";
import type { ColumnEntry } from "./columns";
import { normalizeName } from "./match";

/** The PostgreSQL type of each kind of value. Each is the widest, since one sample says little about the rest. */
export const SQL_TYPES: Readonly<Record<string, string>> = {
  text: "text",
  integer: "bigint",
  decimal: "numeric",
  boolean: "boolean",
  instant: "timestamptz",
  date_time: "timestamp",
  date: "date",
  uuid: "uuid",
  json: "jsonb",
};

/**
 * The field that identifies a row: `id`, or `order_id` in `orders`. Never another, such as `customer_id`,
 * because rows with the same key replace each other.
 */
function keyOf(fields: readonly Column[], table: string): Column | undefined {
  const name = normalizeName(table);
  const nouns = [name, name.replace(/s$/, ""), name.replace(/es$/, ""), name.replace(/ies$/, "y")];
  return ["id", ...nouns.map((noun) => `${noun}id`), "uuid"]
    .flatMap((candidate) => fields.filter((field) => normalizeName(field.name) === candidate))
    .find((field) => field.kind !== "json");
}

/** Proposes the columns of a new table. Without a field that identifies a row, the message ID is the key. */
export function inferColumns(fields: readonly Column[], table: string): ColumnEntry[] {
  const key = keyOf(fields, table) ?? { name: "$id", kind: "text" };
  const taken = new Set<string>();

  return (fields.includes(key) ? fields : [key, ...fields]).map((field) => {
    const preferred =
      field.name === "$id" ? "message_id" : field.name.replace(/^\//, "").replaceAll(/[./]/g, "_");
    let name = preferred;
    for (let number = 2; taken.has(name); number += 1) name = `${preferred}_${number}`;
    taken.add(name);

    return {
      source_field: field.name,
      target_column: name,
      data_type: SQL_TYPES[field.kind] ?? "text",
      ...(field === key ? { is_primary_key: true as const } : {}),
    };
  });
}
