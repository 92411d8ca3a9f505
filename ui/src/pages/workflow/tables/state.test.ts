import { expect, test } from "vitest";
import type { TableComparison, TableStatus } from "../../../api/tables";
import { describeProgress, describeRows, percentDone, scheduleOf, stateOf, withSchedule } from "./state";

const table = (overrides: Partial<TableStatus>): TableStatus => ({
  name: "public.orders",
  phase: "streaming",
  rows_copied: 0,
  changes: 0,
  lag_ms: 0,
  dead_letters: 0,
  divergences: [],
  ...overrides,
});

test("I12: a table is diverged until every cause is being repaired", () => {
  const divergence = (repairing: boolean) =>
    ({ cause: "sink", reason: "", since_ms: 1, latest_ms: 1, repairing }) as const;
  expect(stateOf(table({}))).toBe("streaming");
  expect(stateOf(table({ divergences: [divergence(true), divergence(false)] }))).toBe("diverged");
  expect(stateOf(table({ divergences: [divergence(true)] }))).toBe("repairing");
});

test("I12: a table that needs attention is never shown as streaming", () => {
  const doubt = { cause: "unverified", reason: "", since_ms: 1, latest_ms: 1, repairing: false } as const;
  expect(stateOf(table({ divergences: [doubt] }))).toBe("unverified");
  expect(stateOf(table({ divergences: [doubt, { ...doubt, cause: "sink" }] }))).toBe("diverged");
  expect(stateOf(table({ paused: "permission denied" }))).toBe("paused");
  expect(stateOf(table({ not_captured: "it is unlogged" }))).toBe("notCaptured");
});

test("a snapshot shows its percentage, and the time left once that is known", () => {
  expect(describeProgress(table({}))).toBeUndefined();
  expect(describeProgress(table({ percent: 0 }))).toBe("0%");
  expect(describeProgress(table({ percent: 40, time_left_ms: 11_200 }))).toMatch(/^40%, 12.* left$/);
});

test("an estimate is marked as one", () => {
  expect(describeRows(table({ phase: "snapshotting", rows_copied: 5, rows_estimated: 9 }))).toBe(
    "5 of about 9",
  );
  expect(describeRows(table({ rows_estimated: 9 }))).toBe("about 9 at the source");
  expect(describeRows(table({ rows_copied: 8, rows_estimated: 9 }))).toBe("8");
});

test("a running verification stays below 100 % even if the estimate was too low", () => {
  const comparison = (outcome: string, rows: number) =>
    ({ outcome, rows, rows_estimated: 10 }) as TableComparison;
  expect(percentDone({ tables: [comparison("equal", 3), comparison("running", 5)] })).toBe(75);
  expect(percentDone({ tables: [comparison("running", 50)] })).toBe(99);
});

test("D13: editing the schedule keeps the other settings, and an empty one removes it", () => {
  const document = { id: "shop", verify: { schedule: "0 3 * * *", rows_per_second: 5 } };
  expect(scheduleOf(document)).toEqual({ cron: "0 3 * * *", zone: "UTC", repair: false });
  expect(withSchedule(document, { cron: " 0 4 * * * ", zone: "", repair: true })["verify"]).toEqual({
    schedule: "0 4 * * *",
    timezone: "UTC",
    repair: true,
    rows_per_second: 5,
  });
  expect(withSchedule(document, { cron: "", zone: "UTC", repair: true })).toEqual({ id: "shop" });
});
