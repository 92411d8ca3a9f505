import { expect, test } from "vitest";
import type { Graph } from "../editor/graph";
import { toFlowNodes, reuseNodes, toFlowEdges } from "./flow";
import { EMPTY_SELECTION } from "./selection";
import { outline } from "./outline";
import { visibleElements } from "./culling";
import { zoomLevelOf } from "./sizes";
import { outgoingEdges, navigationTarget } from "./navigation";

const graph: Graph = {
  nodes: [
    { id: "in", type: "source", x: 0, y: 100 },
    { id: "split", type: "condition", x: 300, y: 100 },
    { id: "high", type: "sink", x: 600, y: 0 },
    { id: "low", type: "sink", x: 600, y: 200 },
  ],
  edges: [
    { id: "a", source_id: "in", target_id: "split" },
    { id: "b", source_id: "split", target_id: "low", config: { label: "false" } },
    { id: "c", source_id: "split", target_id: "high", config: { label: "true" } },
  ],
};

const input = {
  graph,
  connections: new Map(),
  selected: EMPTY_SELECTION.nodes,
  dragPositions: new Map(),
  tabStop: "in",
};

test("arrow keys follow edges and stop at the ends of the graph", () => {
  expect(navigationTarget(graph, { node: "in" }, "ArrowRight")).toEqual({ node: "split" });
  expect(navigationTarget(graph, { node: "split" }, "ArrowRight")).toEqual({ node: "high" });
  expect(navigationTarget(graph, { node: "high" }, "ArrowDown")).toEqual({ node: "low" });
  expect(navigationTarget(graph, { node: "low" }, "ArrowLeft")).toEqual({ node: "split" });
  expect(navigationTarget(graph, { node: "in" }, "ArrowLeft")).toBeUndefined();
});

test("edges are reachable by keyboard and lead to their ends and siblings", () => {
  expect(outgoingEdges(graph, "split")).toEqual(["c", "b"]);
  expect(navigationTarget(graph, { edge: "c" }, "ArrowDown")).toEqual({ edge: "b" });
  expect(navigationTarget(graph, { edge: "b" }, "ArrowRight")).toEqual({ node: "low" });
});

test("changing one node re-renders only that node", () => {
  const before = toFlowNodes(input);
  const changed = { ...graph, nodes: graph.nodes.with(2, { id: "high", type: "sink", x: 600, y: 8 }) };
  const after = reuseNodes(before, toFlowNodes({ ...input, graph: changed }));
  expect(after.map((node, index) => node === before[index])).toEqual([true, true, false, true]);
});

test("an edge starts at its branch, or at the first one if its branch is unknown", () => {
  const invalid = { ...graph, edges: [{ id: "a", source_id: "in", target_id: "split", label: "true" }] };
  const none = () => undefined;
  expect(toFlowEdges(graph, EMPTY_SELECTION.edges, none).map((edge) => edge.sourceHandle)).toEqual([
    null,
    "false",
    "true",
  ]);
  expect(toFlowEdges(invalid, EMPTY_SELECTION.edges, none)[0]?.sourceHandle).toBeNull();
});

test("a node's accessible name lists its outputs", () => {
  expect(toFlowNodes(input)[1]?.ariaLabel).toBe("condition split. Connects to low, high.");
});

test("a sketch draws plain nodes and edges as one path each, without highlights", () => {
  const nodes = toFlowNodes({ ...input, highlight: (id) => (id === "low" ? "error" : undefined) });
  const edges = toFlowEdges(graph, EMPTY_SELECTION.edges, (id) => (id === "b" ? "blocked" : undefined));
  const { shapes, wires: lines } = outline(nodes, edges);
  expect(shapes.match(/M\d+ \d+/g)).toEqual(["M0 100", "M300 100", "M600 0"]);
  // Edges run from the right border of one node to the left border of the next.
  expect(lines.match(/M[\d.]+,[\d.]+/g)).toHaveLength(2);
  expect(lines).toMatch(/^M216,\d+L300,\d+ 300,\d+ 216,\d+zM51\d,/);
});

test("a large graph mounts visible, selected and outermost nodes, and the ends of their edges", () => {
  const row = Array.from({ length: 12 }, (_, index) => ({
    id: `n${index}`,
    type: "filter",
    x: 300 * index,
    y: 0,
  }));
  const links = row
    .slice(1)
    .map(({ id }, index) => ({ id: `e${index}`, source_id: `n${index}`, target_id: id }));
  const long = { nodes: row, edges: links };
  const all = {
    nodes: toFlowNodes({ ...input, graph: long, selected: new Set(["n9"]), tabStop: "n7" }),
    edges: toFlowEdges(long, EMPTY_SELECTION.edges, undefined),
  };
  const ids = (area?: Parameters<typeof visibleElements>[1]) => {
    const { nodes, edges } = visibleElements(all, area);
    return [...nodes, ...edges].map(({ id }) => id).join(" ");
  };
  expect(ids()).toBe("n0 n7 n8 n9 n10 n11 e8 e9");
  expect(ids({ left: 910, right: 920, top: 0, bottom: 9 })).toBe("n0 n2 n3 n4 n7 n8 n9 n10 n11 e2 e3 e8 e9");
});

test("text is hidden when 9 px no longer fit", () => {
  expect([1, 0.8, 0.7, 0.5, 0.3, 0.1].map(zoomLevelOf)).toEqual([
    "full",
    "full",
    "near",
    "small",
    "icons",
    "dots",
  ]);
});
