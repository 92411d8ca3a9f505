import { expect, test } from "vitest";
import { summarizeQuorum, type Cluster } from "./quorum";

const member = (name: string, lastContactMs: number | null, voter = true) => ({
  name,
  id: name,
  address: "",
  role: "follower",
  voter,
  heard_ms_ago: lastContactMs,
});

const cluster = (overrides: Partial<Cluster>): Cluster => ({
  node: "a",
  leader: "a",
  writable: true,
  survives: 1,
  members: [member("a", 0), member("b", 90), member("c", 120)],
  ...overrides,
});

test("describes the quorum", () => {
  expect(summarizeQuorum(cluster({}))).toEqual({
    needsAttention: false,
    sentence: "3 of 3 nodes, tolerates 1 more failure, leader a",
  });
});

test("D6: unreachable and unknown nodes do not count toward the quorum", () => {
  const members = [member("a", 0), member("b", 9_000), member("c", null)];
  const summary = summarizeQuorum(cluster({ members, survives: 0, leader: null, writable: false }));
  expect(summary.needsAttention).toBe(true);
  expect(summary.sentence).toContain(
    "1 of 3 nodes, quorum lost, no known leader. A majority of nodes is unreachable",
  );
  expect(summary.sentence).toMatch(/^b, c are unreachable\. 1 of 3/);
});

test("a single node or an external database claims no quorum", () => {
  expect(summarizeQuorum(cluster({ members: [member("a", 0)], survives: 0 })).sentence).toContain("1 node");
  const shared = cluster({
    leader: null,
    survives: 0,
    members: [member("a", 0, false), member("b", 5, false)],
  });
  expect(summarizeQuorum(shared)).toEqual({ needsAttention: false, sentence: "2 nodes sharing a database" });
});
