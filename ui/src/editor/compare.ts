import { isObject, parseExact, type Json } from "../format/exact";
import { pathOf, pointerOf } from "../format/path";
import { stringify } from "lossless-json";

/** A message field before and after a step. */
export interface FieldComparison {
  /** The path, as used in conditions and mappings. */
  readonly path: string;
  readonly kind: "same" | "changed" | "added" | "lost";
  /** The JSON value, or `undefined` if the field is absent. */
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** Maximum number of fields to compare. */
const FIELDS_MAX = 500;

function collectLeaves(value: Json, names: readonly string[], into: Map<string, string>): void {
  if (into.size >= FIELDS_MAX) return;
  const inner = Array.isArray(value) ? Object.entries(value) : isObject(value) ? Object.entries(value) : [];
  if (inner.length === 0) {
    const path = pathOf(names);
    // A key that contains dots can collide with a nested path. Keep both.
    if (names.length > 0) into.set(into.has(path) ? pointerOf(names) : path, stringify(value) ?? "");
    return;
  }
  for (const [name, value] of inner) collectLeaves(value, [...names, name], into);
}

/** A payload's fields and JSON values; `undefined` if it is not JSON. */
export function fieldsOf(payload: string): ReadonlyMap<string, string> | undefined {
  const fields = new Map<string, string>();
  try {
    collectLeaves(parseExact(payload), [], fields);
  } catch {
    return undefined;
  }
  return fields;
}

/** Compares two payloads by field, in the order of the first; `undefined` if either is not JSON. */
export function comparePayloads(before: string, after: string): FieldComparison[] | undefined {
  const [oldFields, newFields] = [fieldsOf(before), fieldsOf(after)];
  if (!oldFields || !newFields) return undefined;
  return [...new Set([...oldFields.keys(), ...newFields.keys()])].map((path) => {
    const [old, current] = [oldFields.get(path), newFields.get(path)];
    const kind =
      old === undefined ? "added" : current === undefined ? "lost" : old === current ? "same" : "changed";
    return { path, kind, before: old, after: current };
  });
}
