import { pointerSegments } from "../format/jsonLocation";
import { fieldLabels } from "../text/fields";

const ACRONYMS = /\b(api|arn|ca|csv|dlq|http|id|json|kms|sas|smtp|sql|ssl|tls|ttl|url)\b/g;

/** A configuration key's label: `connect_timeout_ms` is "Connect timeout", and its input shows the unit. */
export function labelOf(key: string, connectorType = ""): string {
  const known = [`${connectorType}.${key}`, key].find((name) => Object.hasOwn(fieldLabels, name));
  if (known !== undefined) return fieldLabels[known] ?? key;

  return key
    .replace(/_m?s$/, "")
    .replaceAll("_", " ")
    .replaceAll(ACRONYMS, (word) => word.toUpperCase())
    .replace(/^./, (letter) => letter.toUpperCase());
}

/** Names the field at a JSON pointer: `/config/columns/0/data_type` is "Columns 1 › Data type". */
export function describePointer(pointer: string): string {
  return pointerSegments(pointer.replace(/^\/(value|workflow|document)(?=\/|$)/, ""))
    .filter((segment) => segment !== "config")
    .map((segment) => (/^\d+$/.test(segment) ? ` ${Number(segment) + 1}` : ` › ${labelOf(segment)}`))
    .join("")
    .replace(/^ (› )?/, "");
}
