import { expect, test } from "vitest";
import { add, insert, type Graph } from "./graph";
import { positionInserted, autoLayout, withPositions, positionOf, NODE_HEIGHT } from "./layout";

const graph: Graph = {
  nodes: [
    { id: "a", type: "source" },
    { id: "b", type: "filter" },
    { id: "c", type: "sink" },
  ],
  edges: [
    { id: "ab", source_id: "a", target_id: "b" },
    { id: "bc", source_id: "b", target_id: "c" },
  ],
};
const xs = ({ nodes }: Graph) => nodes.map((node) => positionOf(node)?.x);

test("lays out unpositioned nodes in edge order", () => {
  const [a = 0, b = 0, c = 0] = xs(withPositions(graph));
  expect(a < b && b < c).toBe(true);
  const stacked = { ...graph, nodes: graph.nodes.map((node) => ({ ...node, x: 0, y: 0 })) };
  expect(xs(withPositions(stacked))).toEqual([a, b, c]);
});

test("keeps existing positions and places a new node after its upstream node", () => {
  const custom = { ...graph, nodes: graph.nodes.map((node, index) => ({ ...node, x: index * 500, y: 7 })) };
  expect(withPositions(custom)).toBe(custom);
  const positioned = withPositions(add(custom, { type: "mapping" }, { from: "a" }).graph);
  expect(xs(positioned).slice(0, 3)).toEqual([0, 500, 1000]);
  const [, , , addedX = 0] = xs(positioned);
  expect(addedX).toBeGreaterThan(216);
});

test("inserting a node shifts only downstream nodes", () => {
  const nearlyFull = autoLayout(graph);
  const updated = insert(nearlyFull, "bc", { type: "mapping" });
  const [a = 0, b = 0, c = 0, addedX = 0] = xs(positionInserted(updated.graph, updated.id));
  expect([a, b]).toEqual(xs(nearlyFull).slice(0, 2));
  expect(c - addedX).toBeGreaterThan(216);
});

test("a condition's true branch is placed above its false branch", () => {
  const split: Graph = {
    nodes: [
      { id: "in", type: "source" },
      { id: "if", type: "condition" },
      { id: "no", type: "sink" },
      { id: "yes", type: "mapping" },
      { id: "end", type: "sink" },
    ],
    edges: [
      { id: "a", source_id: "in", target_id: "if" },
      { id: "b", source_id: "if", target_id: "no", label: "false" },
      { id: "c", source_id: "if", target_id: "yes", label: "true" },
      { id: "d", source_id: "yes", target_id: "end" },
    ],
  };
  const { nodes } = autoLayout(split);
  const y = (id: string) => positionOf(nodes.find((node) => node.id === id) ?? { id, type: "" })?.y ?? NaN;
  expect(y("yes")).toBeLessThan(y("no"));
});

test("steps never overlap, and a long edge passes beside the steps that it skips", () => {
  const pairs = ["in a", "a b", "b out", "in out", "a c", "a d", "late b", "d a"].map((pair) =>
    pair.split(" "),
  );
  const { nodes } = autoLayout({
    nodes: [...new Set(pairs.flat()), "unconnected"].map((id) => ({ id, type: "mapping" })),
    edges: pairs.map(([from = "", to = ""]) => ({ id: from + to, source_id: from, target_id: to })),
  });
  const at = Object.fromEntries(nodes.map((node) => [node.id, positionOf(node)]));
  for (const [from = "", to = ""] of pairs.slice(0, -1)) expect(at[from]?.x).toBeLessThan(at[to]?.x ?? NaN);
  expect(at["late"]?.x).toBe(at["a"]?.x);
  expect(at["a"]?.y).not.toBe(at["in"]?.y);
  for (const one of Object.values(at)) {
    const near = Object.values(at).filter(
      (other) => one && other?.x === one.x && Math.abs(other.y - one.y) <= NODE_HEIGHT,
    );
    expect(near).toEqual([one]);
  }
});
