import { expect, test } from "vitest";
import { withMember } from "../forms/schema";
import type { JsonObject } from "../format/exact";
import { createDraftStore, onGraph, positionedGraphOf } from "./draft";
import { add, graphOf } from "./graph";
import { move } from "./layout";

const named = (name: string) => (document: JsonObject) => withMember(document, "name", name);

test("consecutive keystrokes are undone together, and other edits separately", () => {
  const draft = createDraftStore({ id: "w" });
  const { edit } = draft.getState();
  for (const name of ["a", "ab", "abc"]) edit(named(name), "/name");
  edit(onGraph((graph) => add(graph, { type: "filter" }).graph));
  const { undo, redo } = draft.temporal.getState();
  undo();
  expect(draft.getState().document["name"]).toBe("abc");
  undo();
  expect(draft.getState().document).toEqual({ id: "w" });
  redo();
  expect(draft.getState().document["name"]).toBe("abc");
  undo();
  edit(named("x"), "/name");
  draft.temporal.getState().undo();
  expect(draft.getState().document).toEqual({ id: "w" });
});

test("viewing a graph changes nothing, and the first edit positions every node", () => {
  const document = { id: "w", nodes: [{ id: "a", type: "source" }], edges: [], buffer: { type: "ring" } };
  const draft = createDraftStore(document);
  expect(draft.getState().document).toBe(document);
  draft.getState().edit(onGraph((graph) => add(graph, { type: "filter" }, { from: "a" }).graph));
  const changed = draft.getState().document;
  expect(Object.keys(changed)).toEqual(["id", "nodes", "edges", "buffer"]);
  expect(graphOf(changed).nodes.map((node) => node["x"])).toEqual([0, 352]);
});

test("undo restores the same node objects, including auto-positioned ones", () => {
  const nodes = ["a", "b", "c"].map((id) => ({ id, type: "filter" }));
  const draft = createDraftStore({ id: "w", nodes, edges: [{ source_id: "a", target_id: "b" }] });
  const seen = () => positionedGraphOf(draft.getState().document);
  const before = seen();
  draft.getState().edit(onGraph((graph) => move(graph, new Map([["b", { x: 9, y: 9 }]]))));
  expect(seen().nodes.map((node, index) => node === before.nodes[index])).toEqual([true, false, true]);
  expect(seen().edges[0]).toBe(before.edges[0]);
  draft.temporal.getState().undo();
  expect(seen()).toBe(before);
});
