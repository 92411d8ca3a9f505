import type { History } from "../api/history";
import type { Schemas } from "../api/client";
import { formatDuration } from "../format/time";
import { historyText } from "../text/history";

type Series = Schemas["Series"];

/** The unit of a series. */
export type Unit = "rate" | "count" | "span" | "bytes";

/** One chart series. */
export interface Curve {
  readonly key: string;
  readonly label: string;
  /** A theme color. Red and orange are for failures only. */
  readonly color: string;
  readonly values: readonly (number | null)[];
}

/** One chart: series that share a unit. */
export interface Panel {
  readonly title: string;
  /** Explains the unit. */
  readonly hint?: string;
  readonly unit: Unit;
  readonly curves: readonly Curve[];
}

const text = historyText.charts;

const SINK_COLORS = ["cyan", "grape", "gray", "blue"];

/** Maximum sinks charted. */
export const SINKS_MAX = SINK_COLORS.length;

/** The start of each interval, in Unix seconds. */
export function timesOf({ from_ms: fromMs, step_ms: stepMs, whole }: History): number[] {
  return whole.taken.map((_, index) => (fromMs + index * stepMs) / 1000);
}

/** Minimum number of intervals drawn. */
const STEPS_MIN = 6;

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

const curve = (key: string, label: string, color: string, values: Curve["values"]): Curve => ({
  key,
  label,
  color,
  values,
});

/** The charts of throughput, lag and errors. */
export function mainPanels(history: History, nameOf: (kind: string, id: string) => string): Panel[] {
  const { whole, sinks = {} } = history;
  const outputs = Object.entries(sinks)
    .slice(0, SINKS_MAX)
    .map(([id, { delivered }], index) =>
      curve(
        `out ${id}`,
        text.out(nameOf("sink", id)),
        SINK_COLORS[index] ?? "gray",
        rates(history, delivered),
      ),
    );
  if (outputs.length === 0) outputs.push(curve("out", text.outAll, "cyan", rates(history, whole.delivered)));

  return [
    {
      title: text.throughput,
      hint: text.perSecond,
      unit: "rate",
      curves: [curve("in", text.in, "indigo", rates(history, whole.taken)), ...outputs],
    },
    { title: text.lag, unit: "span", curves: [curve("lag", text.oldest, "violet", whole.lag_ms)] },
    {
      title: text.errors,
      hint: text.per(formatDuration(history.step_ms)),
      unit: "count",
      curves: [
        curve("errors", text.errors, "red", whole.errors),
        curve("dead", text.deadLetters, "orange", whole.dead_letters),
      ],
    },
  ];
}

/** The charts of backlog, latency and, for nodes, disk space. */
export function detailPanels({ whole }: History): Panel[] {
  const latencyMs = whole.latency_us.map((value) => (value === null ? null : value / 1000));
  const panels: Panel[] = [
    { title: text.backlog, unit: "count", curves: [curve("waiting", text.pending, "indigo", whole.waiting)] },
    { title: text.latency, unit: "span", curves: [curve("latency", text.endToEnd, "violet", latencyMs)] },
  ];
  if (whole.free_bytes)
    panels.push({
      title: text.disk,
      unit: "bytes",
      curves: [curve("free", text.free, "indigo", whole.free_bytes)],
    });
  return panels;
}
