import { stringParam } from "../../app/searchParams";
import { LEVELS, type LogFilter, type LogLevel } from "../../api/logs";

/** The page's URL state. */
export interface LogSearch extends LogFilter {
  readonly text?: string;
  /** An instant in the minute to show, in Unix milliseconds. Unset means live tail. */
  readonly at?: number;
}

const isLevel = (value: unknown): value is LogLevel => LEVELS.some((level) => level === value);

/** Parses the URL state, ignoring invalid values. */
export function logSearch(search: Record<string, unknown>): LogSearch {
  const { level } = search;
  const timeMs = Number(search["at"]);
  return {
    ...(isLevel(level) ? { level } : {}),
    ...stringParam(search, "workflow"),
    ...stringParam(search, "text"),
    ...(Number.isSafeInteger(timeMs) && timeMs > 0 ? { at: timeMs } : {}),
  };
}
