import { isObject, parseExact, scalar } from "../../format/exact";
import { vrlPathOf } from "../../forms/suggest";

/** An edit to one field, applied to many messages. */
export interface FieldEdit {
  /** The field's path. */
  readonly field: string;
  /** The field's JSON value in the example. */
  readonly original: string;
  /** The new path. */
  readonly name: string;
  /** The replacement value, as typed. */
  readonly value: string;
}

/** An edit that changes nothing. */
export const unchanged = (field: string, original: string): FieldEdit => ({
  field,
  original,
  name: field,
  value: scalar(parseExact(original)),
});

const ESCAPED: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\0": "\\0" };

/** A VRL string literal. Braces are escaped, because they would start a template. */
const quoted = (text: string) =>
  `"${text.replace(/["\\{}]/g, "\\$&").replace(/[\n\r\t\0]/g, (char) => ESCAPED[char] ?? "")}"`;

/**
 * A JSON value as a VRL literal. Numbers that VRL would reformat, such as `12.50`, stay JSON to keep their
 * digits.
 */
function literal(json: string): string {
  const value = parseExact(json);
  if (typeof value === "string") return quoted(value);
  const isNumber = /^-?[\d.]+$/.test(json) && String(Number(json)) === json;
  return isNumber || ["true", "false", "null"].includes(json) ? json : `parse_json!(${quoted(json)})`;
}

/** Converts input to JSON: a string if the original was one, otherwise whatever it parses as. */
function inputToJson(original: string, inputText: string): string {
  if (original.startsWith('"')) return JSON.stringify(inputText);
  try {
    const value = parseExact(inputText);
    return isObject(value) || Array.isArray(value) ? JSON.stringify(inputText) : inputText.trim();
  } catch {
    return JSON.stringify(inputText);
  }
}

/** Generates the VRL program for the edits. A value is replaced only where it equals the example's. */
export function programOf(changes: readonly FieldEdit[]): string {
  return changes
    .flatMap(({ field, original, name, value }) => {
      const [from, to] = [vrlPathOf(field), vrlPathOf(name.trim())];
      const isNew = value !== unchanged(field, original).value;
      const isMoved = name.trim() !== "" && name.trim() !== field;
      return [
        ...(isNew
          ? [`if ${from} == ${literal(original)} { ${from} = ${literal(inputToJson(original, value))} }`]
          : []),
        ...(isMoved ? [`if exists(${from}) { ${to} = del(${from}) }`] : []),
      ];
    })
    .join("\n");
}
