import { expect, test } from "vitest";
import { comparePayloads } from "./compare";

test("distinguishes changed, added and removed fields, with exact numbers (D7, D13)", () => {
  const before = '{"id": 9007199254740993, "a": {"b": 1, "c": [2]}, "gone": null}';
  const after = '{"id": 9007199254740992, "a": {"b": 1, "c": [2]}, "new": "x"}';
  expect(comparePayloads(before, after)?.map(({ path, kind }) => `${path} ${kind}`)).toEqual([
    "id changed",
    "a.b same",
    "a.c.0 same",
    "gone lost",
    "new added",
  ]);
  expect(comparePayloads(before, after)?.[0]).toMatchObject({
    before: "9007199254740993",
    after: "9007199254740992",
  });
});

test("distinguishes fields with the same dotted path", () => {
  const fields = comparePayloads('{"a": {"b": 1}, "a.b": 2}', '{"a": {"b": 1}}');
  expect(fields?.map(({ path, kind }) => `${path} ${kind}`)).toEqual(["a.b same", "/a.b lost"]);
});

test("a non-JSON payload has no fields", () => {
  expect(comparePayloads("a,b", "a,b")).toBeUndefined();
});
