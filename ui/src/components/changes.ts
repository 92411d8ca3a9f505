/** A value that another user changed concurrently. */
export interface Change {
  readonly field: string;
  readonly before: string;
  readonly after: string;
}

/** The differences between an edit's base version and the current version. */
export function changesOf<T>(
  original: T,
  current: T,
  fields: readonly (readonly [string, (version: T) => string])[],
): Change[] {
  return fields
    .map(([label, getValue]) => ({ field: label, before: getValue(original), after: getValue(current) }))
    .filter(({ before, after }) => before !== after);
}
