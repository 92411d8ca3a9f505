import { isObject, parseExact, type Json } from "../format/exact";
import { pathOf, pointerOf } from "../format/path";
import { stringify } from "lossless-json";

/** A message field before and after a step. */
export interface FieldComparison {
  /** The path, as used in conditions and mappings. */
  readonly path: string;
  readonly kind: "same" | "changed" | "added" | "lost";
  /** The JSON value, or `undefined` if the field is absent. */
  readonly was: string | undefined;
  readonly is: string | undefined;
}

/** Maximum number of fields to compare. */
const FIELDS_MAX = 500;

function leaves(value: Json, names: readonly string[], into: Map<string, string>): void {
  if (into.size >= FIELDS_MAX) return;
  const inner = Array.isArray(value) ? Object.entries(value) : isObject(value) ? Object.entries(value) : [];
  if (inner.length === 0) {
    const path = pathOf(names);
    // A key that contains dots can collide with a nested path. Keep both.
    if (names.length > 0) into.set(into.has(path) ? pointerOf(names) : path, stringify(value) ?? "");
    return;
  }
  for (const [name, each] of inner) leaves(each, [...names, name], into);
}

/** A payload's fields and JSON values; `undefined` if it is not JSON. */
export function fieldsOf(payload: string): ReadonlyMap<string, string> | undefined {
  const found = new Map<string, string>();
  try {
    leaves(parseExact(payload), [], found);
  } catch {
    return undefined;
  }
  return found;
}

/** Compares two payloads by field, in the order of the first; `undefined` if either is not JSON. */
export function comparePayloads(before: string, after: string): FieldComparison[] | undefined {
  const [was, is] = [fieldsOf(before), fieldsOf(after)];
  if (!was || !is) return undefined;
  return [...new Set([...was.keys(), ...is.keys()])].map((path) => {
    const [old, now] = [was.get(path), is.get(path)];
    const kind = old === undefined ? "added" : now === undefined ? "lost" : old === now ? "same" : "changed";
    return { path, kind, was: old, is: now };
  });
}
