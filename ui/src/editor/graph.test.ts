import { describe, expect, test } from "vitest";
import { isObject, parseExact, printExact } from "../format/exact";
import {
  add,
  branchOf,
  connect,
  graphOf,
  insert,
  subgraph,
  paste,
  connectionError,
  remove,
  rename,
  invalidEntries,
  type Graph,
} from "./graph";

const graph: Graph = {
  nodes: [
    { id: "in", type: "source", ref_id: "hook" },
    { id: "split", type: "condition" },
    { id: "out", type: "sink", ref_id: "file" },
  ],
  edges: [
    { id: "e1", source_id: "in", target_id: "split" },
    { id: "e2", source_id: "split", target_id: "out", config: { label: "true" } },
  ],
};
const connections = ({ edges }: Graph) =>
  edges.map((edge) => [edge.source_id, branchOf(edge), edge.target_id]);

describe("document", () => {
  const read = (text: string) => {
    const value = parseExact(text);
    return isObject(value) ? value : {};
  };

  test("an edge can name its branch in three ways and can omit its ID", () => {
    const { edges } = graphOf(
      read(`{"edges": [
        {"source_id": "a", "target_id": "b", "label": "true"},
        {"source_id": "a", "target_id": "b", "config": {"label": "false"}},
        {"source_id": "a", "target_id": "b", "source_handle": "true"},
        {"source_id": "a", "target_id": "b", "source_handle": "right"}]}`),
    );
    expect(edges.map((edge) => [edge.id, branchOf(edge)])).toEqual([
      ["a-true-b", "true"],
      ["a-false-b", "false"],
      ["a-true-b", "true"],
      ["a-b", undefined],
    ]);
  });

  test("invalid entries are reported, not silently dropped", () => {
    const invalid = read('{"nodes": [{"id": "a", "type": "filter"}, {"id": "b"}], "edges": [{"id": "e"}]}');
    expect(invalidEntries(invalid)).toEqual(["/nodes/1", "/edges/0"]);
  });

  test("preserves unknown fields and exact numbers (D13)", () => {
    const invalid = graphOf(read('{"nodes": [{"id": "a", "type": "filter", "tier": 9007199254740993}]}'));
    const wired = connect(invalid, { from: "a", to: "a" });
    expect(printExact(wired.nodes[0]?.["tier"] ?? null)).toBe("9007199254740993");
  });
});

describe("edges", () => {
  test("rejects an invalid edge with a reason", () => {
    expect(connectionError(graph, { from: "out", to: "split" })).toContain("a sink cannot have outputs");
    expect(connectionError(graph, { from: "split", to: "in" })).toContain("a source cannot have inputs");
    expect(connectionError(graph, { from: "in", to: "in" })).toContain("itself");
    expect(connectionError(graph, { from: "in", to: "split" })).toContain("already connected");
    expect(connectionError(graph, { from: "in", to: "nothing" })).toContain("step not found");
    expect(connectionError(graph, { from: "split", to: "out", branch: "false" })).toBeUndefined();
  });

  test("rejects cycles of any length", () => {
    const longer = add(graph, { type: "filter" }, { from: "split", branch: "false" });
    expect(connectionError(longer.graph, { from: longer.id, to: "split" })).toContain("cycle");
  });
});

describe("edits", () => {
  test("inserting a node keeps the edge's ends and branch", () => {
    expect(connections(insert(graph, "e2", { type: "mapping" }).graph)).toEqual([
      ["in", undefined, "split"],
      ["split", "true", "mapping"],
      ["mapping", undefined, "out"],
    ]);
  });

  test("an inserted condition continues on its true branch", () => {
    expect(connections(insert(graph, "e1", { type: "condition" }).graph).at(-1)).toEqual([
      "condition",
      "true",
      "split",
    ]);
  });

  test("removing a node leaves no dangling edges", () => {
    const changed = remove(graph, new Set(["split"]), new Set());
    expect([changed.nodes.length, changed.edges.length]).toEqual([2, 0]);
  });

  test("renaming a node keeps its edges", () => {
    expect(connections(rename(graph, "split", "by-size"))).toEqual([
      ["in", undefined, "by-size"],
      ["by-size", "true", "out"],
    ]);
  });

  test("pasted nodes get new IDs and keep their edges", () => {
    const { graph: pasted, ids } = paste(graph, subgraph(graph, new Set(["split", "out"])));
    expect([...ids]).toEqual(["split-2", "out-2"]);
    expect(connections(pasted).at(-1)).toEqual(["split-2", "true", "out-2"]);
  });
});

test("a join tracks its inputs across renames", () => {
  const node = (id: string, type: string) => ({ id, type });
  let both: Graph = { nodes: [node("a", "source"), node("b", "source"), node("j", "join")], edges: [] };
  both = connect(connect(both, { from: "b", to: "j" }), { from: "a", to: "j" });
  const config = (graph: Graph, id: string) => graph.nodes.find((node) => node.id === id)?.config;
  expect(config(both, "j")).toEqual({ left: "b", right: "a" });
  expect(config(rename(both, "a", "orders"), "j")).toEqual({ left: "b", right: "orders" });
  const pasted = paste(both, both).graph;
  expect(config(pasted, "j-2")).toEqual({ left: "b-2", right: "a-2" });
  const { graph: between } = insert(both, "b-j", { type: "filter" });
  expect(config(between, "j")).toEqual({ left: "filter", right: "a" });
});
