/** A value that another user changed concurrently. */
export interface Change {
  readonly what: string;
  readonly was: string;
  readonly is: string;
}

/** The differences between an edit's base version and the current version. */
export function changesOf<T>(
  original: T,
  present: T,
  fields: readonly (readonly [string, (version: T) => string])[],
): Change[] {
  return fields
    .map(([label, getValue]) => ({ what: label, was: getValue(original), is: getValue(present) }))
    .filter(({ was, is }) => was !== is);
}
