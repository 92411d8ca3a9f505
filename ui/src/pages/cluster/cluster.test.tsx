import { act, renderHook } from "@testing-library/react";
import { expect, test, vi } from "vitest";
import { without } from "../../app/searchParams";
import type { Backlog, Cluster, Member } from "../../api/cluster";
import { UNRESPONSIVE_MS, useUnresponsive } from "./useUnresponsive";
import { byUrgency, clusterWarnings, totalMessages, describeQuorum, describeReplica } from "./status";

const member = (name: string, voter = true): Member => ({
  name,
  id: name,
  address: "",
  role: "follower",
  voter,
});
const cluster = (overrides: Partial<Cluster>): Cluster => ({
  node: "a",
  writable: true,
  survives: 0,
  term: 3,
  members: [member("a"), member("b"), member("c"), member("d", false)],
  ...overrides,
});

test("describes the quorum, and claims none for an external database", () => {
  expect(describeQuorum(cluster({ survives: 1 }))).toBe("Tolerates 1 more failure among 3 voters.");
  expect(describeQuorum(cluster({ survives: 0 }))).toMatch(/^No fault tolerance: if another of the 3 voters/);
  expect(describeQuorum(cluster({ members: [member("a")] }))).toMatch(
    /^No fault tolerance: there is only one voter/,
  );
  const database = without(cluster({}), "term");
  expect(describeQuorum(database)).toMatch(/is an external database/);
});

test("a lost quorum is not described as one failure away", () => {
  const reachableMember = (name: string) => ({ ...member(name), heard_ms_ago: 0 });
  const lost = cluster({ writable: false, members: [reachableMember("a"), member("b"), member("c")] });
  expect(describeQuorum(lost)).toMatch(/^Quorum lost: this node reaches 1 of 3 voters, but needs 2/);
  const electing = cluster({
    writable: false,
    members: [reachableMember("a"), reachableMember("b"), member("c")],
  });
  expect(describeQuorum(electing)).toMatch(/^No fault tolerance: if another/);
});

const backlog = (stream: string, overrides: Partial<Backlog>): Backlog => ({
  workflow: "orders",
  stream,
  node: "a",
  stranded: false,
  barred: false,
  ...overrides,
});

test("an unknown count is not treated as zero", () => {
  expect(totalMessages([backlog("s", { messages: 1204 }), backlog("t", {})])).toBe("≥ 1,204");
  expect(totalMessages([backlog("t", {})])).toBe("–");
  expect(totalMessages([backlog("t", { messages: 0 })])).toBe("0");
});

test("orphaned streams come first", () => {
  const list = [
    backlog("used", { messages: 9 }),
    backlog("lost", { barred: true, stranded: true }),
    backlog("stranded", { stranded: true }),
  ];
  expect(byUrgency(list).map((item) => item.stream)).toEqual(["stranded", "used", "lost"]);
});

test("reports an unresponsive node within three seconds, until it responds", () => {
  vi.useFakeTimers();
  const { result, rerender } = renderHook(({ at }) => useUnresponsive(at), { initialProps: { at: 1 } });
  act(() => void vi.advanceTimersByTime(2_400));
  expect(result.current).toBe(false);
  act(() => void vi.advanceTimersByTime(400));
  expect(result.current).toBe(true);
  rerender({ at: 2 });
  expect(result.current).toBe(false);
  expect(UNRESPONSIVE_MS).toBeLessThan(3_000);
  vi.useRealTimers();
});

test("a replica that does not respond is not shown as in sync", () => {
  const replica = { node: "a", voter: true, leader: false };
  expect(describeReplica(replica)).toBe("a: down");
  expect(describeReplica({ ...replica, lag: 0 })).toBe("a: in sync");
  expect(describeReplica({ ...replica, lag: 1204, voter: false })).toBe(
    "a: 1,204 entries behind, not voting yet",
  );
});

test("names what limits the fault tolerance, cut links and workflows on one disk", () => {
  const degraded = cluster({
    limited_by: "the link between `a` and `b` is down",
    cut_links: [["a", "b"]],
    unreplicated_workflows: ["orders"],
  });
  expect(describeQuorum(degraded)).toBe("No fault tolerance: the link between a and b is down.");
  expect(clusterWarnings(degraded).join(" ")).toMatch(/^a and b cannot reach.*one disk for orders\./);
  expect(clusterWarnings(cluster({}))).toEqual([]);
});

test("names the data that is on one disk", () => {
  const none = { backlog: 0, parked: 0, receipts: 0, operators: 0 };
  const data = { ...none, node: "a", workflow: "orders", dead_letters: 1, retained: 1204 };
  expect(clusterWarnings(cluster({ unreplicated_data: [data] }))).toEqual([
    "orders on a: 1 dead letter, 1,204 retained messages",
  ]);
});
