import { expect, test } from "vitest";
import { reportOf } from "./report";

const snapshot = { rows_done: 250, rows: 1_000, tables_done: 1, tables: 4, began_ms: 100_000 };

test("the time that is left follows from the rows until now", () => {
  const progress = reportOf({ phase: "copies tables", snapshot }, 110_000)?.progress;
  expect(progress).toEqual({
    rowsDone: 250,
    rows: 1_000,
    tablesDone: 1,
    tables: 4,
    share: 0.25,
    leftMs: 30_000,
  });
  expect(reportOf({ snapshot }, 101_000)?.progress?.leftMs).toBeUndefined();
});

test("a guess of the server that was too low is no share above all", () => {
  const progress = reportOf({ snapshot: { ...snapshot, rows_done: 1_200 } }, 110_000)?.progress;
  expect([progress?.share, progress?.rows, progress?.leftMs]).toEqual([1, 1_200, 0]);
  expect(reportOf({ snapshot: { ...snapshot, rows: 0 } }, 110_000)?.progress?.share).toBeUndefined();
});

test("figures that are known have words, and a source that says nothing has no report", () => {
  const gauges = [
    { name: "retained_bytes", value: 2_097_152 },
    { name: "of_tomorrow", value: 1 },
  ];
  expect(reportOf({ phase: "reads changes", gauges }, 0)?.figures).toEqual([["Retained WAL", "2.0 MiB"]]);
  expect(reportOf(undefined, 0)).toBeUndefined();
});
