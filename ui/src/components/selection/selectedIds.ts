import { useState } from "react";

/** The IDs of the selected rows, across pages. */
export type SelectedIds = ReadonlySet<string>;

export const NONE: SelectedIds = new Set();

/** Adds or removes IDs. */
export function toggled(picked: SelectedIds, names: readonly string[], on: boolean): SelectedIds {
  const next = new Set(picked);
  for (const name of names) {
    if (on) next.add(name);
    else next.delete(name);
  }
  return next;
}

/** A list's selection state. It resets when the filter changes. */
export function useSelectedIds(filter: string): [SelectedIds, (picked: SelectedIds) => void] {
  const [selection, setSelection] = useState({ filter, picked: NONE });
  if (selection.filter !== filter) setSelection({ filter, picked: NONE });
  const picked = selection.filter === filter ? selection.picked : NONE;
  return [picked, (next) => setSelection({ filter, picked: next })];
}
