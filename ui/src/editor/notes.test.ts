import { expect, test } from "vitest";
import { parseExact, printExact, type JsonObject } from "../format/exact";
import { differences } from "./changed";
import { createDraftStore, onGraph } from "./draft";
import { autoLayout } from "./layout";
import { parseNotes } from "./note";
import { addNotes, changeNote, notesNear, removeNotes, withNotesAlong } from "./notes";
import { graphOf } from "./graph";

const note = { text: "why", x: 10, y: 20.4, width: 220, colour: "blue" } as const;

const document: JsonObject = {
  id: "w",
  nodes: [
    { id: "a", type: "source", x: 0, y: 500 },
    { id: "b", type: "sink", x: 900, y: 90 },
  ],
  edges: [{ id: "a-b", source_id: "a", target_id: "b" }],
};

test("notes are stored in the document, and removing the last one removes the field", () => {
  const { document: updated, ids } = addNotes(document, [note, note]);
  expect(ids).toEqual(["note-1", "note-2"]);
  expect((updated["notes"] as JsonObject[])[0]).toEqual({
    id: "note-1",
    text: "why",
    position: { x: 10, y: 20 },
    width: 220,
    colour: "blue",
  });
  expect(addNotes(removeNotes(updated, new Set(["note-1"])), [note]).ids).toEqual(["note-1"]);
  expect(removeNotes(updated, new Set(ids))).toEqual(document);
});

test("parses handwritten notes leniently and preserves unknown fields", () => {
  const inputText = parseExact(
    '[{"id": "x", "text": 7, "by": "Ann", "colour": "url(x)"}, {"text": "no id"}, 3]',
  );
  expect(parseNotes(inputText)).toEqual([{ id: "x", text: "7", x: 0, y: 0, width: 220, colour: "yellow" }]);
  const changed = changeNote({ notes: inputText }, "x", { text: "8" });
  expect(printExact(changed["notes"] ?? null)).toContain('"by": "Ann"');
  expect(changed["notes"]).toHaveLength(3);
});

test("a note follows its adjacent node on auto-layout and copy", () => {
  const above = { ...note, x: 900, y: 40 };
  const { document: updated } = addNotes(document, [above]);
  const laidOut = withNotesAlong(onGraph(autoLayout))(updated);
  const sink = graphOf(laidOut).nodes[1];
  const [moved] = parseNotes(laidOut["notes"]);
  expect([moved?.x, moved?.y]).toEqual([Number(sink?.["x"]), Number(sink?.["y"]) - 50]);
  const notes = parseNotes(updated["notes"]);
  expect(notesNear(graphOf(updated), notes, new Set(["b"]))).toEqual(notes);
  expect(notesNear(graphOf(updated), notes, new Set(["a"]))).toEqual([]);
});

test("typing in a note is one undo step, and the note appears in the change list", () => {
  const draft = createDraftStore(document);
  const { edit } = draft.getState();
  edit((before) => addNotes(before, [note]).document);
  for (const text of ["w", "wh"]) edit((before) => changeNote(before, "note-1", { text }), "note-1 text");
  expect(differences(document, draft.getState().document)).toEqual(["note note-1 added"]);
  draft.temporal.getState().undo();
  expect(parseNotes(draft.getState().document["notes"])[0]?.text).toBe("why");
});
