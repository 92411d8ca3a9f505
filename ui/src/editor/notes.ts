import { isObject, member, scalar, without, type Json, type JsonObject } from "../format/exact";
import { positionedGraphOf } from "./draft";
import type { Graph } from "./graph";
import { NODE_HEIGHT, NODE_WIDTH, positionOf, type CanvasPosition } from "./layout";
import { parseNote, type Note } from "./note";

const list = (document: JsonObject) => (Array.isArray(document["notes"]) ? document["notes"] : []);

/** Returns the document with new notes, omitting the field if there are none. */
function withNotes(document: JsonObject, notes: readonly Json[]): JsonObject {
  return notes.length === 0 ? without(document, ["notes"]) : { ...document, notes: [...notes] };
}

/** Serializes a note on top of its previous fields. */
function serializeNote(before: JsonObject, { id, text, x, y, width, colour }: Note): JsonObject {
  const position = { x: Math.round(x), y: Math.round(y) };
  return { ...before, id, text, position, width: Math.round(width), colour };
}

/** Adds notes under new IDs, and returns those IDs too. */
export function addNotes(
  document: JsonObject,
  notes: readonly Omit<Note, "id">[],
): { document: JsonObject; ids: readonly string[] } {
  const taken = new Set(list(document).map((item) => scalar(member(item, "id"))));
  const created = notes.map((note) => {
    let number = 1;
    while (taken.has(`note-${number}`)) number += 1;
    const id = `note-${number}`;
    taken.add(id);
    return serializeNote({}, { ...note, id });
  });
  return {
    document: withNotes(document, [...list(document), ...created]),
    ids: created.map((note) => scalar(note["id"])),
  };
}

/** A free position for a note: on the left, below all nodes and notes. */
export function belowAll(document: JsonObject): CanvasPosition {
  const taken = [
    ...positionedGraphOf(document).nodes.flatMap((node) => positionOf(node) ?? []),
    ...list(document).flatMap((item) => parseNote(item) ?? []),
  ];
  if (taken.length === 0) return { x: 0, y: 0 };
  const [xs, ys] = [taken.map(({ x }) => x), taken.map(({ y }) => y)];
  return { x: Math.min(...xs), y: Math.max(...ys) + 2 * NODE_HEIGHT };
}

/** Updates a note. Unknown fields are preserved. */
export function changeNote(document: JsonObject, id: string, patch: Partial<Omit<Note, "id">>): JsonObject {
  const notes = list(document).map((item) => {
    const note = parseNote(item);
    return note?.id === id && isObject(item) ? serializeNote(item, { ...note, ...patch }) : item;
  });
  return withNotes(document, notes);
}

export function removeNotes(document: JsonObject, ids: ReadonlySet<string>): JsonObject {
  return withNotes(
    document,
    list(document).filter((item) => !ids.has(scalar(member(item, "id")))),
  );
}

/** The node next to a note, which the note is assumed to describe. */
function nearest(graph: Graph, { x, y, width }: Note): string | undefined {
  const distanceTo = (position: CanvasPosition) =>
    Math.hypot(position.x + NODE_WIDTH / 2 - x - width / 2, position.y + NODE_HEIGHT / 2 - y);
  const all = graph.nodes.flatMap((node) => {
    const position = positionOf(node);
    return position ? [{ id: node.id, distance: distanceTo(position) }] : [];
  });
  return all.toSorted((a, b) => a.distance - b.distance)[0]?.id;
}

/** The notes next to any of these nodes. */
export function notesNear(graph: Graph, notes: readonly Note[], nodes: ReadonlySet<string>): readonly Note[] {
  return notes.filter((note) => nodes.has(nearest(graph, note) ?? ""));
}

/** Moves each note along with its adjacent node. */
export function moveAlong(notes: readonly Note[], before: Graph, after: Graph): readonly Note[] {
  const positionsOf = (graph: Graph) => new Map(graph.nodes.map((node) => [node.id, positionOf(node)]));
  const [oldPositions, newPositions] = [positionsOf(before), positionsOf(after)];
  return notes.map((note) => {
    const id = nearest(before, note) ?? "";
    const [from, to] = [oldPositions.get(id), newPositions.get(id)];
    return from && to ? { ...note, x: note.x + to.x - from.x, y: note.y + to.y - from.y } : note;
  });
}

/** Wraps an edit that moves nodes, such as auto-layout, so that notes move too. */
export const withNotesAlong =
  (change: (document: JsonObject) => JsonObject) =>
  (document: JsonObject): JsonObject => {
    const next = change(document);
    const notes = list(document).flatMap((item) => parseNote(item) ?? []);
    if (notes.length === 0) return next;
    return moveAlong(notes, positionedGraphOf(document), positionedGraphOf(next)).reduce(
      (changed, { id, x, y }) => changeNote(changed, id, { x, y }),
      next,
    );
  };
