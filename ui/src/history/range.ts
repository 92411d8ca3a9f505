import { RANGES, type Range } from "../api/history";

/** The history state in the URL. */
export interface HistorySearch {
  /** The time range. */
  range?: Range;
  /** The selected instant, in Unix milliseconds. */
  at?: number;
}

const isRange = (value: unknown): value is Range => typeof value === "string" && value in RANGES;

/** Parses the history state from the URL, ignoring invalid values. */
export function historySearch(search: Record<string, unknown>): HistorySearch {
  const timeMs = Number(search["at"]);
  return {
    ...(isRange(search["range"]) ? { range: search["range"] } : {}),
    ...(Number.isInteger(timeMs) && timeMs > 0 ? { at: timeMs } : {}),
  };
}
