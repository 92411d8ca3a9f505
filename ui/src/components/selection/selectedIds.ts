import { useState } from "react";

/** The IDs of the selected rows, across pages. */
export type SelectedIds = ReadonlySet<string>;

export const NONE: SelectedIds = new Set();

/** Adds or removes IDs. */
export function toggled(selected: SelectedIds, ids: readonly string[], on: boolean): SelectedIds {
  const next = new Set(selected);
  for (const name of ids) {
    if (on) next.add(name);
    else next.delete(name);
  }
  return next;
}

/** A list's selection state. It resets when the filter changes. */
export function useSelectedIds(filter: string): [SelectedIds, (selected: SelectedIds) => void] {
  const [selection, setSelection] = useState({ filter, ids: NONE });
  if (selection.filter !== filter) setSelection({ filter, ids: NONE });
  const ids = selection.filter === filter ? selection.ids : NONE;
  return [ids, (next) => setSelection({ filter, ids: next })];
}
