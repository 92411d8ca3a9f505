import { expect, test } from "vitest";
import { bytes, count, plural, rate } from "./numbers";
import { absolute, ago, formatDuration } from "./time";

test("numbers are exact below 10,000, and unknown is not zero", () => {
  expect([count(9_999), count(12_345), count(4_310_000), count(null)]).toEqual([
    "9,999",
    "12.3 k",
    "4.3 M",
    "–",
  ]);
  expect([rate(0), rate(0.4), rate(12_300), rate(undefined)]).toEqual(["0/s", "0.4/s", "12.3 k/s", "–"]);
  expect([512, 1536, 3 * 2 ** 30, 4 * 2 ** 40].map(bytes)).toEqual([
    "512 B",
    "1.5 KiB",
    "3.0 GiB",
    "4.0 TiB",
  ]);
  expect([plural(1, "message"), plural(2, "message")]).toEqual(["1 message", "2 messages"]);
});

test("times include seconds and the time zone", () => {
  const timeMs = Date.UTC(2026, 10, 25, 3, 4, 5);
  expect(absolute(timeMs, "UTC")).toBe("2026-11-25 03:04:05 UTC");
  expect(absolute(timeMs, "local")).toMatch(/^2026-11-2\d \d\d:\d\d:05 [+−]\d\d:\d\d$/);
  expect([
    formatDuration(5_000),
    formatDuration(65_000),
    formatDuration(3_700_000),
    formatDuration(90_000_000),
  ]).toEqual(["5 s", "1 min 5 s", "1 h 1 min", "1 d 1 h"]);
  const since = [500, 12_000, 90_000, 7_300_000, 200_000_000].map((passed) => ago(timeMs, timeMs + passed));
  expect(since).toEqual(["now", "12 s ago", "1 min ago", "2 h ago", "2 d ago"]);
});
