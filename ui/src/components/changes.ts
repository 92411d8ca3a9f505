/** A value that another user changed concurrently. */
export interface Change {
  readonly what: string;
  readonly was: string;
  readonly is: string;
}

/** The differences between an edit's base version and the current version. */
export function changesOf<T>(
  began: T,
  present: T,
  fields: readonly (readonly [string, (version: T) => string])[],
): Change[] {
  return fields
    .map(([what, of]) => ({ what, was: of(began), is: of(present) }))
    .filter(({ was, is }) => was !== is);
}
