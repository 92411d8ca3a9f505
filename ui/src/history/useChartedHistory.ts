import { useQuery } from "@tanstack/react-query";
import { historyQuery, RANGES, type History, type HistoryScope, type Range } from "../api/history";
import { trimLeadingGap } from "./curves";

export interface ChartedHistory extends History {
  /** Whether the start of the range was left out because it has no data. */
  readonly isTrimmed: boolean;
}

function charted(history: History): ChartedHistory {
  const trimmed = trimLeadingGap(history);
  return { ...trimmed, isTrimmed: trimmed !== history };
}

/** Whether the last hour holds all of the data. */
function isAllRecent({ from_ms: fromMs, step_ms: stepMs, until_ms: untilMs, whole }: History): boolean {
  const first = whole.taken.findIndex((value) => value !== null);
  return first === -1 || untilMs - (fromMs + first * stepMs) < RANGES["1h"];
}

/**
 * The metrics of a time range, from the first data point on. Long ranges have long intervals, which would
 * leave a new installation with a single point, so it gets the resolution of the last hour.
 */
export function useChartedHistory(scope: HistoryScope, range: Range) {
  const selected = useQuery({ ...historyQuery(scope, range), select: charted });
  const isNew = selected.data !== undefined && isAllRecent(selected.data);
  const lastHour = useQuery({ ...historyQuery(scope, "1h"), select: charted, enabled: isNew });
  return isNew && lastHour.data ? lastHour : selected;
}
