import { expect, test } from "vitest";
import { deadLetters as words } from "../../text/deadLetters";
import { NONE } from "../../components/selection/selectedIds";
import { selections } from "./selection";

const names = (...list: string[]) => new Set(list);

test("D16: some that were ticked and all that match are said in words", () => {
  expect(words.actOn("replay", 4120, true)).toBe("Replay all 4,120 matching");
  expect(words.actOn("discard", 3, false)).toBe("Discard 3 selected");
});

test("D16: all that match are one order with the filter, whatever the page shows", () => {
  const filter = { origin: "pg", kind: "rejected", reason: "no # left", closed: true };
  expect(selections(NONE, filter)).toEqual([
    { all: true, origin: "pg", kind: "rejected", reason: "no # left" },
  ]);
});

test("those that were ticked are asked of the node that has them", () => {
  expect(selections(names("a/10", "b/1", "a/9"), {})).toEqual([
    { node: "a", seqs: [9, 10], all: false },
    { node: "b", seqs: [1], all: false },
  ]);
  const many = Array.from({ length: 10_001 }, (_, seq) => `a/${seq}`);
  expect(selections(names(...many), {}).map((each) => each.seqs?.length)).toEqual([10_000, 1]);
});
