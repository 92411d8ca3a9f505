import { expect, test } from "vitest";
import type { History } from "../api/history";
import { trimLeadingGap, detailPanels, mainPanels, rates, timesOf } from "./curves";

const zeros = [0, 0, null, 0];
const series = {
  taken: [60, 0, null, 30],
  delivered: [60, 0, null, 30],
  waiting: [5, 0, null, 0],
  lag_ms: zeros,
  errors: zeros,
  dead_letters: [0, 2, null, 0],
  latency_us: [1500, 0, null, 0],
};
const history: History = {
  from_ms: 60_000,
  until_ms: 270_000,
  step_ms: 60_000,
  whole: series,
  sinks: { pg: series },
  nodes: [],
};

test("converts counts to rates, prorates the last interval and keeps gaps", () => {
  expect(rates(history, series.taken)).toEqual([1, 0, null, 1]);
  expect(rates({ ...history, until_ms: 245_000 }, series.taken).at(-1)).toBe(null);
  expect(timesOf(history)).toEqual([60, 120, 180, 240]);
});

test("trims most of the range before the first data point", () => {
  const late = (values: (number | null)[]) => [...Array<null>(100).fill(null), ...values];
  const whole = Object.fromEntries(Object.entries(series).map(([name, values]) => [name, late(values)]));
  const shown = trimLeadingGap({ ...history, whole: whole as typeof series, sinks: {} });
  expect(shown.whole.taken).toHaveLength(6);
  expect(shown.from_ms).toBe(60_000 + 98 * 60_000);
  expect(trimLeadingGap(history)).toBe(history);
});

test("throughput, lag and errors are charted even if they are zero", () => {
  const keys = mainPanels(history, (_, id) => id).map(({ curves }) => curves.map(({ key }) => key));
  expect(keys).toEqual([["in", "out pg"], ["lag"], ["errors", "dead"]]);
});

test("latency is charted in milliseconds", () => {
  expect(detailPanels(history)[1]?.curves[0]?.values).toEqual([1.5, 0, null, 0]);
});
