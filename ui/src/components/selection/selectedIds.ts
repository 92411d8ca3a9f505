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
  const [held, setHeld] = useState({ filter, picked: NONE });
  if (held.filter !== filter) setHeld({ filter, picked: NONE });
  const picked = held.filter === filter ? held.picked : NONE;
  return [picked, (next) => setHeld({ filter, picked: next })];
}
