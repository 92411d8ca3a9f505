import { expect, test } from "vitest";
import { changeOf, retagged, tagsOf, withTheirTags } from "./tags";

test("adds and removes tags without changing anything else", () => {
  const document = { id: "a", tags: ["eu", "old"], config: { rate: 1 } };
  expect(retagged(document, { add: ["eu", "billing"], remove: ["old"] })).toEqual({
    ...document,
    tags: ["eu", "billing"],
  });
  expect(retagged(document, { add: ["eu"], remove: ["unknown"] })).toBe(document);
  expect(retagged(document, { add: [], remove: ["eu", "old"] })).toEqual({ id: "a", config: { rate: 1 } });
  expect(changeOf(["eu", "old"], ["eu", "billing"])).toEqual({ add: ["billing"], remove: ["old"] });
});

test("ignores tags that are not an array of strings", () => {
  expect(tagsOf({ tags: "eu" })).toEqual([]);
  expect(tagsOf({ tags: ["eu", 7] })).toEqual(["eu"]);
  expect(tagsOf({})).toEqual([]);
});

test("an edit merges with concurrent tag changes only (D2)", () => {
  const base = { id: "a", rate: 1 };
  const ours = { id: "a", rate: 2 };
  expect(withTheirTags(base, ours, { ...base, tags: ["eu"] })).toEqual({ ...ours, tags: ["eu"] });
  expect(withTheirTags({ ...base, tags: ["eu"] }, { ...ours, tags: ["eu"] }, base)).toEqual(ours);
  expect(withTheirTags(base, ours, { id: "a", rate: 3, tags: ["eu"] })).toBeUndefined();
  expect(withTheirTags(base, { ...ours, tags: ["us"] }, { ...base, tags: ["eu"] })).toBeUndefined();
});
