import { expect, test } from "vitest";
import { graphOf } from "../../editor/graph";
import { parseNotes, type Note } from "../../editor/note";
import { serializeFragment, parseFragment, pasteInto, sizeOf } from "./clipboard";

const note: Note = { id: "note-1", text: "why", x: 0, y: -60, width: 220, colour: "green" };
const document = {
  nodes: [{ id: "a", type: "filter", x: 0, y: 0 }],
  edges: [],
  notes: [{ id: "note-1", text: "mine" }],
};

test("pastes nodes with their notes below the existing content", () => {
  const part = parseFragment(serializeFragment({ graph: graphOf(document), notes: [note] }));
  if (!part) throw new Error("nothing was read");
  expect(sizeOf(part)).toBe("1 step, 1 note");
  const { document: updated, ids } = pasteInto(document, part);
  expect([...ids]).toEqual(["a-2"]);
  const [, pastedNote] = parseNotes(updated["notes"]);
  const y = Number(graphOf(updated).nodes[1]?.["y"]);
  expect(pastedNote).toEqual({ ...note, id: "note-2", y: y - 60 });
});

test("copies a single note, and rejects content that is not a workflow fragment", () => {
  const part = parseFragment(serializeFragment({ graph: { nodes: [], edges: [] }, notes: [note] }));
  expect(part && parseNotes(pasteInto(document, part).document["notes"])).toHaveLength(2);
  expect(parseFragment('{"nodes": []}')).toBeUndefined();
  expect(parseFragment("what")).toBeUndefined();
});
