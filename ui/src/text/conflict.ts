/** Strings for edit conflicts. */
export const conflictText = {
  title: "Someone else changed this while you were editing",
  hint: "Your changes have not been saved yet. Review both versions and choose how to continue.",
  none: "Their version has the same values as the one you started from.",
  columns: { field: "Field", before: "Before", current: "Current" },
  theirs: "Their changes",
  mine: "Your changes",
  merge: "Merge changes",
  /** Introduces the paths that both users changed. */
  conflicts: "You both changed these fields. Merging keeps your values:",
  path: (names: readonly string[]) => names.join(" › "),
  keepMine: "Overwrite with mine",
  useTheirs: "Use theirs",
} as const;
