import { expect, test } from "vitest";
import { reportOf } from "./report";

const snapshot = { rows_done: 250, rows: 1_000, tables_done: 1, tables: 4, began_ms: 100_000 };

test("estimates the remaining time from the rows copied so far", () => {
  const progress = reportOf({ phase: "snapshotting", snapshot }, 110_000)?.progress;
  expect(progress).toEqual({
    rowsDone: 250,
    rows: 1_000,
    tablesDone: 1,
    tables: 4,
    fraction: 0.25,
    remainingMs: 30_000,
  });
  expect(reportOf({ snapshot }, 101_000)?.progress?.remainingMs).toBeUndefined();
});

test("progress never exceeds 100% when the row estimate is too low", () => {
  const progress = reportOf({ snapshot: { ...snapshot, rows_done: 1_200 } }, 110_000)?.progress;
  expect([progress?.fraction, progress?.rows, progress?.remainingMs]).toEqual([1, 1_200, 0]);
  expect(reportOf({ snapshot: { ...snapshot, rows: 0 } }, 110_000)?.progress?.fraction).toBeUndefined();
});

test("labels known gauges, and returns no report for a source without one", () => {
  const gauges = [
    { name: "retained_bytes", value: 2_097_152 },
    { name: "of_tomorrow", value: 1 },
  ];
  expect(reportOf({ phase: "streaming changes", gauges }, 0)?.metrics).toEqual([["Retained WAL", "2.0 MiB"]]);
  expect(reportOf(undefined, 0)).toBeUndefined();
});
