import { expect, test } from "vitest";
import { deadLetterText as strings } from "../../text/deadLetters";
import { NONE } from "../../components/selection/selectedIds";
import { selections } from "./selection";

const names = (...list: string[]) => new Set(list);

test("D16: labels distinguish selected rows from all matches", () => {
  expect(strings.bulkLabel("replay", 4120, true)).toBe("Replay all 4,120 matching");
  expect(strings.bulkLabel("discard", 3, false)).toBe("Discard 3 selected");
});

test("D16: all matches become one job with the filter, regardless of the page", () => {
  const filter = { origin: "pg", kind: "rejected", reason: "no # left", closed: true };
  expect(selections(NONE, filter)).toEqual([
    { all: true, origin: "pg", kind: "rejected", reason: "no # left" },
  ]);
});

test("selected rows are grouped by node", () => {
  expect(selections(names("a/10", "b/1", "a/9"), {})).toEqual([
    { node: "a", seqs: [9, 10], all: false },
    { node: "b", seqs: [1], all: false },
  ]);
  const many = Array.from({ length: 10_001 }, (_, seq) => `a/${seq}`);
  expect(selections(names(...many), {}).map((item) => item.seqs?.length)).toEqual([10_000, 1]);
});
