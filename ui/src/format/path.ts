import { childPointer, pointerSegments } from "./jsonLocation";

/**
 * The canonical path of a message field: `customer.city`. Falls back to a JSON pointer, which the server also
 * accepts, if dots cannot express it.
 */
export function pathOf(names: readonly string[]): string {
  const [first = ""] = names;
  const isPlain = names.every((name) => name !== "") && !first.startsWith("/") && !first.startsWith("@");
  return isPlain ? names.join(".") : pointerOf(names);
}

/** A field's JSON pointer, which is unambiguous even if a key contains dots. */
export const pointerOf = (names: readonly string[]): string =>
  names.reduce((pointer, name) => childPointer(pointer, name), "");

/** Converts a JSON pointer to a field path. */
export const pathAt = (pointer: string): string => pathOf(pointerSegments(pointer));
