import { stringify } from "lossless-json";
import { expect, test } from "vitest";
import { parseAuditPage } from "../../api/audit";
import { diffJson } from "../../format/changes";
import { detailsOf } from "./changes";
import { parseTime } from "../../format/parseTime";
import { auditSearch } from "./search";

const PAGE =
  '{"data":[{"sequence":7,"at":"2026-11-25T03:04:05Z","user":"ann","action":"sink.update","entity_kind":"sink","entity_id":"pg","details":{"before":{"id":9007199254740993,"x":[1,2]},"after":{"id":9007199254740995,"x":[1,3,4],"n/a":null},"address":"10.0.0.1"}}],"next":7}';

test("D13: details keep exact numbers in the list and the export", () => {
  const page = parseAuditPage(PAGE);
  expect([page.data[0]?.sequence, page.next]).toEqual([7, 7]);
  expect(stringify({ data: page.data, next: page.next })).toBe(PAGE);
  expect(detailsOf(page.data[0]?.details)).toEqual({
    changed: [
      { pointer: "/id", before: "9007199254740993", after: "9007199254740995" },
      { pointer: "/x/1", before: "2", after: "3" },
      { pointer: "/x/2", before: undefined, after: "4" },
      { pointer: "/n~1a", before: undefined, after: "null" },
    ],
    hasBefore: true,
    hasAfter: true,
    others: [],
    address: "10.0.0.1",
  });
});

test("a value with a previous value is a change, and the rest is shown as is", () => {
  const details = detailsOf({ role_before: "Viewer", role: "Editor", disabled: false, reason: "gone" });
  expect(details.changed).toEqual([{ pointer: "/role", before: '"Viewer"', after: '"Editor"' }]);
  expect(details.others).toEqual([
    ["disabled", "false"],
    ["reason", "gone"],
  ]);
  expect(detailsOf(null).others).toEqual([]);
});

test("an array replaced by an object is one change", () => {
  expect(diffJson({ a: [1] }, { a: { 0: 1 } })).toEqual([{ pointer: "/a", before: "[1]", after: '{"0":1}' }]);
});

test("parses RFC 3339, the display format and Unix seconds", () => {
  const timeMs = Date.UTC(2026, 10, 25, 3, 4, 5);
  for (const text of [
    "2026-11-25T03:04:05Z",
    "2026-11-25 03:04:05 UTC",
    "2026-11-25T04:04:05+01:00",
    "2026-11-25 02:04:05 −01:00",
    String(timeMs / 1000),
    String(timeMs),
    "2026-11-25 03:04:05",
  ]) {
    expect([text, parseTime(text, "UTC")]).toEqual([text, timeMs]);
  }
  expect(parseTime("2026-11-25", "UTC")).toBe(Date.UTC(2026, 10, 25));
  expect(parseTime("2026-11-25", "local")).toBe(new Date(2026, 10, 25).getTime());
  for (const text of ["yesterday", "2026-02-30", "2026-11-25 25:00", ""])
    expect([text, parseTime(text, "UTC")]).toEqual([text, undefined]);
});

test("parses the URL state and ignores invalid values", () => {
  expect(auditSearch({ user: "ann", id: 7, from: 1, until: "x", kind: "" })).toEqual({
    user: "ann",
    id: "7",
    from: 1,
  });
});
