import type { Schemas } from "../../../api/client";
import type { DeadLetter } from "../../../api/deadLetters";

type MessageView = Schemas["MessageView"];
type Sample = Schemas["Sample"];

const OPERATIONS = ["event", "create", "update", "delete", "snapshot"] as const;

/** Converts a message to a trace input, without its ingest time. */
export function sampleOf(message: MessageView): Sample {
  const { id, payload, encoding, key, operation, database, schema, table, metadata } = message;
  const fields = { encoding, key, operation, database, schema, table, metadata };
  const presentFields = Object.fromEntries(Object.entries(fields).filter(([, value]) => value != null));
  return { id, payload, ...presentFields };
}

/** The entries whose values are strings. */
function stringEntries(
  members: Iterable<[string, unknown]>,
  names?: readonly string[],
): Record<string, string> {
  const texts: Record<string, string> = {};
  for (const [name, value] of members)
    if (typeof value === "string" && names?.includes(name) !== false) texts[name] = value;
  return texts;
}

/** A dead letter's message, with its payload text unchanged (D13). */
export function viewOf({ message, content, message_id: id }: DeadLetter): MessageView | undefined {
  if (!content || typeof message !== "object" || message === null) return undefined;
  const fields = new Map<string, unknown>(Object.entries(message));
  const key = stringEntries(fields, ["key", "database", "schema", "table"]);
  const metadata = stringEntries(Object.entries(fields.get("metadata") ?? {}));
  return {
    id,
    operation: OPERATIONS.find((operation) => operation === fields.get("operation")) ?? "event",
    ...key,
    ...(Object.keys(metadata).length > 0 ? { metadata } : {}),
    payload: content.payload,
    ...(content.encoding ? { encoding: content.encoding } : {}),
  };
}
