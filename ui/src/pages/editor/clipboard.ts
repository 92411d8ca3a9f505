import { notesIn, type Note } from "../../editor/note";
import { addNotes, moveAlong } from "../../editor/notes";
import { pictureOf, withGraph } from "../../editor/draft";
import { apart, placed } from "../../editor/layout";
import { graphOf, paste, type Graph } from "../../editor/graph";
import { isObject, parseExact, printExact, type JsonObject } from "../../format/exact";
import { editorText } from "../../text/editor";

/** A workflow fragment: steps, the edges between them, and notes. */
export interface Part {
  readonly graph: Graph;
  readonly notes: readonly Note[];
}

/** Describes a fragment's size. */
export function sizeOf({ graph, notes }: Part): string {
  return editorText.part(graph.nodes.length, notes.length);
}

/** Serializes a fragment as shareable JSON. */
export function copied({ graph: { nodes, edges }, notes }: Part): string {
  return printExact(addNotes({ nodes: [...nodes], edges: [...edges] }, notes).document);
}

/** Pastes a fragment below the existing content. Also returns the new step IDs. */
export function pastedInto(document: JsonObject, { graph, notes }: Part) {
  const before = pictureOf(document);
  const lower = apart(graph, before);
  const grown = paste(before, lower);
  const moved = moveAlong(notes, placed(graph), lower);
  // A note pasted on its own is placed next to the original.
  const beside =
    graph.nodes.length > 0 ? moved : notes.map((note) => ({ ...note, x: note.x + 32, y: note.y + 32 }));
  return { document: addNotes(withGraph(document, placed(grown.graph)), beside).document, ids: grown.ids };
}

/** Parses the clipboard as a fragment, workflow or bundle; `undefined` if it is none of these. */
export function pasted(text: string): Part | undefined {
  try {
    const value = parseExact(text);
    if (!isObject(value)) return undefined;
    const inner = value["workflow"];
    const document = isObject(inner) ? inner : value;
    const part = { graph: graphOf(document), notes: notesIn(document["notes"]) };
    return part.graph.nodes.length + part.notes.length === 0 ? undefined : part;
  } catch {
    return undefined;
  }
}
