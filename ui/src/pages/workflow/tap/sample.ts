import type { Schemas } from "../../../api/client";

/** A tapped message. `seq` counts from when the tap was opened. */
export type Row = Schemas["TappedMessage"];

/** Maximum rows kept. The oldest are evicted. */
export const ROWS_MAX = 200;

/** Averaging window for rates. */
const WINDOW_MS = 3_000;

interface Counted extends Pick<Schemas["TapCount"], "seen" | "shown"> {
  readonly atMs: number;
}

/** A tap's state, with the newest rows first. */
export interface Tap {
  readonly rows: readonly Row[];
  /** Rows buffered while paused. */
  readonly buffered: readonly Row[];
  readonly isFrozen: boolean;
  /** Messages skipped because the rate was too high. */
  readonly dropped: number;
  readonly counts: readonly Counted[];
  /** When the last message arrived, by the browser's clock. */
  readonly lastMs: number | undefined;
  /** Why the tap ended. */
  readonly end: string | undefined;
}

export const EMPTY: Tap = {
  rows: [],
  buffered: [],
  isFrozen: false,
  dropped: 0,
  counts: [],
  lastMs: undefined,
  end: undefined,
};

/** Adds messages. While paused they are buffered, so that the visible rows do not move. */
export function addMessages(tap: Tap, messages: readonly Row[], nowMs: number): Tap {
  const prepend = (rows: readonly Row[]) => [...messages.toReversed(), ...rows].slice(0, ROWS_MAX);
  const update = tap.isFrozen ? { buffered: prepend(tap.buffered) } : { rows: prepend(tap.rows) };
  return { ...tap, ...update, lastMs: nowMs };
}

/** Pauses the list, or resumes it and shows the buffered rows. */
export function setFrozen(tap: Tap, isFrozen: boolean): Tap {
  if (isFrozen === tap.isFrozen) return tap;
  if (isFrozen) return { ...tap, isFrozen };
  return { ...tap, isFrozen, rows: [...tap.buffered, ...tap.rows].slice(0, ROWS_MAX), buffered: [] };
}

/** Records how many messages were seen and how many were sent. */
export function addCounts(tap: Tap, { seen, shown, dropped }: Schemas["TapCount"], nowMs: number): Tap {
  const recent = tap.counts.filter((count) => nowMs - count.atMs <= WINDOW_MS);
  return { ...tap, dropped, counts: [...recent, { atMs: nowMs, seen, shown }] };
}

/** Ends the tap and keeps its rows. */
export function ended(tap: Tap, reason: string): Tap {
  return { ...tap, end: tap.end ?? reason };
}

/** The shown and total messages per second; `undefined` until known. */
export function rates(tap: Tap, nowMs: number): { shown: number; seen: number } | undefined {
  const [first] = tap.counts;
  const last = tap.counts.at(-1);
  if (!first || !last) return undefined;
  // The server sends counts only while they change.
  if (nowMs - last.atMs > WINDOW_MS) return { shown: 0, seen: 0 };
  const seconds = (last.atMs - first.atMs) / 1000;
  if (seconds === 0) return undefined;
  return { shown: (last.shown - first.shown) / seconds, seen: (last.seen - first.seen) / seconds };
}
