import { createContext } from "react";
import type { Column } from "../api/discovery";

/** The sample message that reaches a sink, for column mapping. */
export interface IncomingMessage {
  /** JSON values by path. */
  readonly fields: ReadonlyMap<string, string>;
  /** The element below the table picker, once mounted, where the column mapping is rendered. */
  readonly container: HTMLElement | null;
  readonly setContainer: (element: HTMLElement | null) => void;
}

export const IncomingMessageContext = createContext<IncomingMessage | undefined>(undefined);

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
  if (/^-?\d+$/.test(json)) return "integer";
  if (/^-?\d/.test(json)) return "decimal";
  return (
    STRING_FORMATS.find(([, pattern]) => pattern.test(json))?.[0] ?? (/^[[{]/.test(json) ? "json" : "text")
  );
}

/** Treats a message's fields as columns. */
export const columnsOf = (fields: ReadonlyMap<string, string>): readonly Column[] =>
  [...fields].map(([name, json]) => ({ name, kind: kindOf(json) }));
