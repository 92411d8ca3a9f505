import { createContext } from "react";
import type { Column } from "../api/discovery";
import { isObject, parseExact, printExact, type Json } from "../format/exact";
import { pathOf } from "../format/path";

/** The payload of the sample message that reaches a sink, for column mapping. */
export const IncomingMessageContext = createContext<string | undefined>(undefined);

/** String formats that have their own database types. */
const STRING_FORMATS = [
  ["date", /^"\d{4}-\d\d-\d\d"$/],
  ["instant", /^"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)"$/],
  ["date_time", /^"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?"$/],
  ["uuid", /^"[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}"$/],
] as const;

/** Infers a column type from a value. */
function kindOf(json: string): string {
  if (json === "true" || json === "false") return "boolean";
  if (/^-?\d+$/.test(json) && BigInt.asIntN(64, BigInt(json)) === BigInt(json)) return "integer";
  if (/^-?\d/.test(json)) return "decimal";
  return (
    STRING_FORMATS.find(([, pattern]) => pattern.test(json))?.[0] ?? (/^[[{]/.test(json) ? "json" : "text")
  );
}

function columnsAt(names: readonly string[], value: Json): Column[] {
  const members = isObject(value) ? Object.entries(value) : [];
  if (members.length > 0) return members.flatMap(([name, item]) => columnsAt([...names, name], item));
  return names.length === 0 ? [] : [{ name: pathOf(names), kind: kindOf(printExact(value)) }];
}

/** Treats a message's fields as columns. An array is one column, because the next may be longer. */
export function columnsOf(payload: string): readonly Column[] {
  try {
    return columnsAt([], parseExact(payload));
  } catch {
    return [];
  }
}
