import { isObject, member, scalar, without, type Json, type JsonObject } from "../format/exact";
import { pictureOf } from "./draft";
import type { Graph } from "./graph";
import { NODE_HEIGHT, NODE_WIDTH, placeOf, type Place } from "./layout";
import { noteIn, type Note } from "./note";

const list = (document: JsonObject) => (Array.isArray(document["notes"]) ? document["notes"] : []);

/** The document with other notes; one without any has no such member. */
function withNotes(document: JsonObject, notes: readonly Json[]): JsonObject {
  return notes.length === 0 ? without(document, ["notes"]) : { ...document, notes: [...notes] };
}

/** A note as the document has it, over what it said before. */
function written(before: JsonObject, { id, text, x, y, width, colour }: Note): JsonObject {
  const position = { x: Math.round(x), y: Math.round(y) };
  return { ...before, id, text, position, width: Math.round(width), colour };
}

/** Adds notes under ids of their own; returns those too. */
export function addNotes(
  document: JsonObject,
  notes: readonly Omit<Note, "id">[],
): { document: JsonObject; ids: readonly string[] } {
  const taken = new Set(list(document).map((each) => scalar(member(each, "id"))));
  const made = notes.map((note) => {
    let number = 1;
    while (taken.has(`note-${number}`)) number += 1;
    const id = `note-${number}`;
    taken.add(id);
    return written({}, { ...note, id });
  });
  return {
    document: withNotes(document, [...list(document), ...made]),
    ids: made.map((note) => scalar(note["id"])),
  };
}

/** Where a note covers nothing: at the left, below all nodes and notes. */
export function belowAll(document: JsonObject): Place {
  const taken = [
    ...pictureOf(document).nodes.flatMap((node) => placeOf(node) ?? []),
    ...list(document).flatMap((each) => noteIn(each) ?? []),
  ];
  if (taken.length === 0) return { x: 0, y: 0 };
  const [xs, ys] = [taken.map(({ x }) => x), taken.map(({ y }) => y)];
  return { x: Math.min(...xs), y: Math.max(...ys) + 2 * NODE_HEIGHT };
}

/** Changes what a note says, or where and how it stands; members that the editor does not know are kept. */
export function changeNote(document: JsonObject, id: string, part: Partial<Omit<Note, "id">>): JsonObject {
  const notes = list(document).map((each) => {
    const note = noteIn(each);
    return note?.id === id && isObject(each) ? written(each, { ...note, ...part }) : each;
  });
  return withNotes(document, notes);
}

export function removeNotes(document: JsonObject, ids: ReadonlySet<string>): JsonObject {
  return withNotes(
    document,
    list(document).filter((each) => !ids.has(scalar(member(each, "id")))),
  );
}

/** The node that a note stands next to: what it says is about that one. */
function nearest(graph: Graph, { x, y, width }: Note): string | undefined {
  const far = (place: Place) =>
    Math.hypot(place.x + NODE_WIDTH / 2 - x - width / 2, place.y + NODE_HEIGHT / 2 - y);
  const all = graph.nodes.flatMap((node) => {
    const place = placeOf(node);
    return place ? [{ id: node.id, far: far(place) }] : [];
  });
  return all.toSorted((one, other) => one.far - other.far)[0]?.id;
}

/** Notes that stand next to one of these nodes. */
export function notesAt(graph: Graph, notes: readonly Note[], nodes: ReadonlySet<string>): readonly Note[] {
  return notes.filter((note) => nodes.has(nearest(graph, note) ?? ""));
}

/** Moves each note as far as the node that it stands next to was moved. */
export function moveAlong(notes: readonly Note[], before: Graph, after: Graph): readonly Note[] {
  const places = (graph: Graph) => new Map(graph.nodes.map((node) => [node.id, placeOf(node)]));
  const [were, are] = [places(before), places(after)];
  return notes.map((note) => {
    const id = nearest(before, note) ?? "";
    const [from, to] = [were.get(id), are.get(id)];
    return from && to ? { ...note, x: note.x + to.x - from.x, y: note.y + to.y - from.y } : note;
  });
}

/** A change that moves nodes, such as laying them out, and takes the notes along. */
export const withNotesAlong =
  (change: (document: JsonObject) => JsonObject) =>
  (document: JsonObject): JsonObject => {
    const next = change(document);
    const notes = list(document).flatMap((each) => noteIn(each) ?? []);
    if (notes.length === 0) return next;
    return moveAlong(notes, pictureOf(document), pictureOf(next)).reduce(
      (changed, { id, x, y }) => changeNote(changed, id, { x, y }),
      next,
    );
  };
