import { describe, expect, test } from "vitest";
import { addMessages, addCounts, EMPTY, setFrozen, rates, ROWS_MAX, type Row } from "./sample";

const row = (seq: number): Row => ({
  seq,
  number: seq,
  epoch: 1,
  at_ms: seq,
  message: { id: `m${seq}`, operation: "event", payload: "{}" },
});
const rows = (from: number, count: number) => Array.from({ length: count }, (_, index) => row(from + index));
const numbers = (all: readonly Row[]) => all.map((item) => item.seq);

describe("live tap", () => {
  test("buffers rows while paused and shows them on resume", () => {
    const frozen = setFrozen(addMessages(EMPTY, rows(1, 2), 0), true);
    const buffered = addMessages(frozen, rows(3, 2), 0);
    expect(numbers(buffered.rows)).toEqual([2, 1]);
    expect(buffered.buffered).toHaveLength(2);
    expect(numbers(setFrozen(buffered, false).rows)).toEqual([4, 3, 2, 1]);
  });

  test("keeps only the newest 200 rows, even while paused (D15)", () => {
    const full = addMessages(EMPTY, rows(1, 500), 0);
    expect([full.rows.length, full.rows[0]?.seq]).toEqual([ROWS_MAX, 500]);
    const waiting = addMessages(setFrozen(full, true), rows(501, 500), 0);
    expect([waiting.buffered.length, waiting.buffered[0]?.seq]).toEqual([ROWS_MAX, 1000]);
    expect(setFrozen(waiting, false).rows).toHaveLength(ROWS_MAX);
  });
});

test("reports shown and total rates per second, ignoring old counts", () => {
  const count = (seen: number, shown: number) => ({ seen, shown, dropped: seen - shown });
  const one = addCounts(EMPTY, count(0, 0), 1000);
  expect(rates(one, 1000)).toBeUndefined();
  const two = addCounts(one, count(8620, 40), 3000);
  expect(rates(two, 3000)).toEqual({ shown: 20, seen: 4310 });
  expect([two.dropped, rates(two, 9000)]).toEqual([8580, { shown: 0, seen: 0 }]);
});
