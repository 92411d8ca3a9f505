import { expect, test } from "vitest";
import type { Cause, DeadLetter } from "../../api/deadLetters";
import {
  attemptsOf,
  byCount,
  failingSinceMs,
  matchesFilter,
  filterOfCause,
  mergePage,
  unresponsiveNodes,
} from "./letters";
import { deadLetterSearch, parseDeadLetterId } from "./search";

function deadLetter(node: string, seq: number, overrides: Partial<DeadLetter> = {}): DeadLetter {
  return {
    node,
    seq,
    message_id: `${node}-${seq}`,
    reason: "no",
    kind: "rejected",
    origin: { at: "sink", id: "pg" },
    sinks: ["pg"],
    attempts: 1,
    at_ms: seq,
    state: "open",
    ...overrides,
  };
}

function cause(overrides: Partial<Cause>): Cause {
  return {
    workflow: "orders",
    origin: { at: "sink", id: "pg" },
    sinks: ["pg"],
    kind: "rejected",
    reason: "no # left",
    example: "no 7 left",
    count: 1,
    again: 0,
    first_ms: 1,
    last_ms: 2,
    ...overrides,
  };
}

test("sorts causes by count, then by most recent occurrence", () => {
  const actual = byCount([cause({ count: 2 }), cause({ count: 9 }), cause({ count: 2, last_ms: 8 })]);
  expect(actual.map((item) => [item.count, item.last_ms])).toEqual([
    [9, 2],
    [2, 8],
    [2, 2],
  ]);
});

test("a cause maps to a filter and is recognized from the URL", () => {
  const atNode = cause({ origin: { at: "node", id: "map" }, kind: "transform" });
  expect(filterOfCause(cause({}))).toEqual({ origin: "pg", kind: "rejected", reason: "no # left" });
  expect(matchesFilter(atNode, deadLetterSearch(filterOfCause(atNode) as Record<string, unknown>))).toBe(
    true,
  );
  expect(matchesFilter(cause({}), { kind: "rejected" })).toBe(false);
});

test("pages across nodes have no duplicates or gaps", () => {
  const stored = [1, 2, 3, 4]
    .map((seq) => deadLetter("a", seq))
    .concat([2, 900].map((seq) => deadLetter("b", seq)));
  const fetchPage = (from: number, limit: number) => ({
    total: stored.length,
    nodes: ["a", "b"].map((node) => ({ node, answered: true })),
    data: ["a", "b"].flatMap((node) =>
      stored.filter((item) => item.node === node && item.seq >= from).slice(0, limit),
    ),
  });
  const seen: string[] = [];
  let from: number | undefined = 0;
  while (from !== undefined) {
    const { rows, next } = mergePage(fetchPage(from, 2), 2);
    seen.push(...rows.map((row) => row.message_id));
    from = next;
  }
  expect(seen.sort()).toEqual(stored.map((item) => item.message_id).sort());
});

test("names the nodes that did not respond", () => {
  const nodes = [
    { node: "a", answered: true },
    { node: "b", answered: false },
  ];
  expect(unresponsiveNodes({ nodes })).toEqual(["b"]);
});

test("parses the URL state and ignores invalid values", () => {
  expect(deadLetterSearch({ workflow: 7, closed: true, from: "x", open: "a/b", kind: "" })).toEqual({
    workflow: "7",
    closed: true,
  });
  expect(parseDeadLetterId("node-1/42")).toEqual({ node: "node-1", seq: 42 });
});

test("a replay that fails again keeps its age and attempt count", () => {
  const before = { node: "a", seq: 1, attempts: 8, first_ms: 100 };
  const again = deadLetter("a", 900, { attempts: 4, replay_of: before });
  expect([failingSinceMs(again), attemptsOf(again)]).toEqual([100, 12]);
  expect([failingSinceMs(deadLetter("a", 7)), attemptsOf(deadLetter("a", 7))]).toEqual([7, 1]);
});
