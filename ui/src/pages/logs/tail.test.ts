import { expect, test } from "vitest";
import type { LogLine } from "../../api/logs";
import { addLines, applyCatchUp, EMPTY, RETAINED_MAX, linesContaining, paused, resumed } from "./tail";

const line = (sequence: number, message = `line ${sequence}`): LogLine => ({
  sequence,
  at_ms: sequence,
  level: "info",
  target: "hermod",
  message,
});
const lines = (from: number, until: number) =>
  Array.from({ length: until - from }, (_, index) => line(from + index));
const numbers = (list: readonly LogLine[]) => list.map((item) => item.sequence);

test("D17: new lines are buffered while paused", () => {
  const reading = paused(addLines(EMPTY, lines(0, 3)));
  const later = addLines(addLines(reading, lines(3, 5)), lines(4, 6));
  expect(later.lines).toBe(reading.lines);
  expect(numbers(later.buffered)).toEqual([3, 4, 5]);
  const again = resumed(later);
  expect(numbers(again.lines)).toEqual([0, 1, 2, 3, 4, 5]);
  expect([again.isFollowing, again.buffered.length]).toEqual([true, 0]);
});

test("lines from both the stream and the request are deduplicated", () => {
  const tail = applyCatchUp(addLines(EMPTY, lines(0, 3)), { data: lines(1, 5), next: 5 });
  expect(numbers(tail.lines)).toEqual([0, 1, 2, 3, 4]);
});

test("D15: memory is bounded, and lines dropped while paused are counted", () => {
  expect(addLines(EMPTY, lines(0, RETAINED_MAX + 5)).lines).toHaveLength(RETAINED_MAX);
  const waiting = addLines(paused(EMPTY), lines(0, RETAINED_MAX + 5));
  expect([waiting.buffered.length, waiting.missed]).toEqual([RETAINED_MAX, 5]);
});

test("a node restart resets sequence numbers", () => {
  const before = applyCatchUp(EMPTY, { data: lines(0, 9), next: 9 });
  const after = applyCatchUp(before, { data: lines(0, 2), next: 2 });
  expect([numbers(after.lines), after.restarted]).toEqual([[0, 1], true]);
});

test("text search covers the whole line", () => {
  const list = [{ ...line(1, "Sink refuses"), workflow: "orders" }, line(2, "started")];
  expect(numbers(linesContaining(list, "REFUSES"))).toEqual([1]);
  expect(numbers(linesContaining(list, "orders"))).toEqual([1]);
  expect(linesContaining(list, "")).toBe(list);
});
