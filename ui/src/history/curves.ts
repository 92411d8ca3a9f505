import type { History } from "../api/history";
import type { Schemas } from "../api/client";
import { historyText } from "../text/history";

type Series = Schemas["Series"];

/** The unit of a series. */
export type Unit = "rate" | "count" | "span" | "bytes";

/** One chart series. */
export interface Curve {
  readonly key: string;
  readonly label: string;
  readonly unit: Unit;
  readonly values: readonly (number | null)[];
}

const text = historyText.charts;

/** Maximum sinks charted. The rest appear only in the table. */
export const SINKS_MAX = 4;

/** The start of each interval, in Unix seconds. */
export function timesOf({ from_ms: fromMs, step_ms: stepMs, whole }: History): number[] {
  return whole.taken.map((_, index) => (fromMs + index * stepMs) / 1000);
}

/** Minimum number of intervals drawn. */
const STEPS_MIN = 30;

/** Trims the range before the first data point, so that a new workflow does not show an empty month. */
export function trimLeadingGap(history: History): History {
  const firstDataIndex = history.whole.taken.findIndex((value) => value !== null);
  const steps = history.whole.taken.length;
  const skipped = Math.min(firstDataIndex, steps - STEPS_MIN);
  if (skipped <= 0) return history;
  const cut = (series: Series): Series =>
    Object.fromEntries(
      Object.entries(series).map(([name, values]) => [name, values.slice(skipped)]),
    ) as never;
  const sinks = Object.entries(history.sinks ?? {}).map(([id, series]) => [id, cut(series)] as const);
  return {
    ...history,
    from_ms: history.from_ms + skipped * history.step_ms,
    whole: cut(history.whole),
    sinks: Object.fromEntries(sinks),
  };
}

/** The number of intervals with data. */
export const intervalsWithData = (history: History) =>
  history.whole.taken.filter((value) => value !== null).length;

/** Converts counts to messages per second. The last interval may be incomplete. */
export function rates(history: History, counts: Series["taken"]): (number | null)[] {
  const { from_ms: fromMs, step_ms: stepMs, until_ms: untilMs } = history;
  return counts.map((count, index) => {
    const elapsedMs = Math.min(stepMs, untilMs - (fromMs + index * stepMs));
    // An interval that has only just started has no meaningful rate.
    return count == null || elapsedMs < stepMs / 2 ? null : (count * 1000) / elapsedMs;
  });
}

const hasNonZero = (values: Series["taken"]) => values.some((value) => value);

/** The series that have data, and notes for those that are all zero. */
export function curvesOf(
  history: History,
  nameOf: (kind: string, id: string) => string,
): { curves: Curve[]; emptyNotes: string[] } {
  const { whole, sinks = {} } = history;
  const withNulls = (values: Series["taken"]) => values.map((value) => value ?? null);
  const chartedSinks = Object.entries(sinks).slice(0, SINKS_MAX);
  const out = (id: string, label: string, series: Series): Curve => ({
    key: `out ${id}`,
    label,
    unit: "rate",
    values: rates(history, series.delivered),
  });
  const curves: Curve[] = [
    { key: "in", label: text.in, unit: "rate", values: rates(history, whole.taken) },
    ...(chartedSinks.length === 0
      ? [out("", text.outAll, whole)]
      : chartedSinks.map(([id, series]) => out(id, text.out(nameOf("sink", id)), series))),
    { key: "waiting", label: text.backlog, unit: "count", values: withNulls(whole.waiting) },
    { key: "lag", label: text.lag, unit: "span", values: withNulls(whole.lag_ms) },
    {
      key: "latency",
      label: text.latency,
      unit: "span",
      values: withNulls(whole.latency_us).map((value) => (value === null ? null : value / 1000)),
    },
  ];
  const emptyNotes: string[] = [];
  for (const [key, label, none, values] of [
    ["errors", text.errors, text.noErrors, whole.errors],
    ["dead", text.deadLetters, text.noDeadLetters, whole.dead_letters],
  ] as const) {
    if (hasNonZero(values)) curves.push({ key, label, unit: "count", values: withNulls(values) });
    else emptyNotes.push(none);
  }
  if (whole.free_bytes)
    curves.push({ key: "free", label: text.free, unit: "bytes", values: withNulls(whole.free_bytes) });
  return { curves, emptyNotes };
}
