import { expect, test } from "vitest";
import type { JsonObject } from "../format/exact";
import { mergeDocuments } from "./merge";

const node = (id: string, more: JsonObject = {}) => ({ id, type: "filter", ...more });
const edge = (from: string, to: string) => ({ source_id: from, target_id: to });
const base = {
  id: "orders",
  nodes: [node("a", { x: 1 }), node("b", { config: { where: "x", keep: true } }), node("c")],
  edges: [edge("a", "b"), edge("b", "c")],
};

test("merges changes to different paths", () => {
  const ours = { ...base, max_retries: 5, nodes: [...base.nodes, node("mine")] };
  const changed = node("b", { config: { where: "y", keep: true } });
  const theirs = { ...base, nodes: [node("a", { x: 7 }), changed, node("c"), node("theirs")] };
  const { document, conflicts } = mergeDocuments(base, ours, theirs);
  expect(conflicts).toEqual([]);
  expect(document["max_retries"]).toBe(5);
  expect(document["nodes"]).toEqual([node("a", { x: 7 }), changed, node("c"), node("theirs"), node("mine")]);
});

test("merges changes to different fields of one node", () => {
  const [a, c] = [node("a", { x: 1 }), node("c")];
  const withConfig = (config: JsonObject) => ({ ...base, nodes: [a, node("b", { config }), c] });
  const { document, conflicts } = mergeDocuments(
    base,
    withConfig({ where: "x", keep: false }),
    withConfig({ where: "theirs", keep: true }),
  );
  expect(conflicts).toEqual([]);
  expect(document["nodes"]).toEqual([a, node("b", { config: { where: "theirs", keep: false } }), c]);
});

test("on conflict, keeps the local value and reports the path", () => {
  const ours = { ...base, name: "Mine", nodes: [node("a", { x: 2 }), ...base.nodes.slice(1)] };
  const theirs = { ...base, name: "Theirs", nodes: [node("a", { x: 3 }), ...base.nodes.slice(1)] };
  const { document, conflicts } = mergeDocuments(base, ours, theirs);
  expect(document["name"]).toBe("Mine");
  expect(conflicts).toEqual([["name"]]);
});

test("restores a removed node that the other side connected", () => {
  const ours = { ...base, nodes: [...base.nodes, node("d")], edges: [...base.edges, edge("d", "c")] };
  const theirs = { ...base, nodes: base.nodes.slice(0, 2), edges: [edge("a", "b")] };
  const { document, conflicts } = mergeDocuments(base, ours, theirs);
  expect(conflicts).toEqual([["nodes", "c"]]);
  expect(document["nodes"]).toEqual([...base.nodes.slice(0, 2), node("d"), node("c")]);
  expect(document["edges"]).toEqual([
    { id: "a-b", ...edge("a", "b") },
    { id: "d-c", ...edge("d", "c") },
  ]);
});

test("drops a node that one side removed and the other did not change", () => {
  const theirs = { ...base, nodes: base.nodes.slice(0, 2), edges: [edge("a", "b")] };
  const { document, conflicts } = mergeDocuments(base, { ...base, name: "Mine" }, theirs);
  expect(conflicts).toEqual([]);
  expect(document["nodes"]).toEqual(base.nodes.slice(0, 2));
});
