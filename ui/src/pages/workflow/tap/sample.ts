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
  readonly fresh: readonly Row[];
  readonly isStill: boolean;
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
  fresh: [],
  isStill: false,
  dropped: 0,
  counts: [],
  lastMs: undefined,
  end: undefined,
};

/** Adds messages. While paused they are buffered, so that the visible rows do not move. */
export function arrived(tap: Tap, messages: readonly Row[], nowMs: number): Tap {
  const joined = (rows: readonly Row[]) => [...messages.toReversed(), ...rows].slice(0, ROWS_MAX);
  const part = tap.isStill ? { fresh: joined(tap.fresh) } : { rows: joined(tap.rows) };
  return { ...tap, ...part, lastMs: nowMs };
}

/** Pauses the list, or resumes it and shows the buffered rows. */
export function held(tap: Tap, isStill: boolean): Tap {
  if (isStill === tap.isStill) return tap;
  if (isStill) return { ...tap, isStill };
  return { ...tap, isStill, rows: [...tap.fresh, ...tap.rows].slice(0, ROWS_MAX), fresh: [] };
}

/** Records how many messages were seen and how many were sent. */
export function counted(tap: Tap, { seen, shown, dropped }: Schemas["TapCount"], nowMs: number): Tap {
  const recent = tap.counts.filter((each) => nowMs - each.atMs <= WINDOW_MS);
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
