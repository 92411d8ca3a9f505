import { expect, test } from "vitest";
import { copyStateOf, percentCopied } from "./copyState";

const DONE = {
  tables: 4,
  need_attention: 0,
  copying: 0,
  verified: 4,
  verified_ms: 1,
  rows_copied: 30,
  rows_left: 0,
  lag_ms: 0,
};

test("I12: an earlier verification does not hide what has happened since", () => {
  expect(copyStateOf(DONE, "idle", true)).toBe("verified");
  expect(copyStateOf({ ...DONE, verified: 3 }, "running", true)).toBe("caughtUp");
  expect(copyStateOf({ ...DONE, lag_ms: 60_000 }, "running", true)).toBe("copying");
  expect(copyStateOf({ ...DONE, need_attention: 1, copying: 1 }, "running", true)).toBe("attention");
  expect(copyStateOf(DONE, "stalled", true)).toBe("attention");
  expect(copyStateOf(DONE, "completed", false, 1)).toBe("attention");
  expect(copyStateOf(DONE, "stopped", false)).toBe("interrupted");
  expect(copyStateOf(DONE, "running", false)).toBe("interrupted");
});

test("progress stays below 100% while a table is copied", () => {
  expect(percentCopied({ ...DONE, copying: 1, rows_left: 90 })).toBe(25);
  expect(percentCopied({ ...DONE, copying: 1 })).toBe(75);
});
