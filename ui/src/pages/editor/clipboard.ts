import { notesIn, type Note } from "../../editor/note";
import { addNotes, moveAlong } from "../../editor/notes";
import { pictureOf, withGraph } from "../../editor/draft";
import { apart, placed } from "../../editor/layout";
import { graphOf, paste, type Graph } from "../../editor/graph";
import { isObject, parseExact, printExact, type JsonObject } from "../../format/exact";
import { editorText } from "../../text/editor";

/** A part of a workflow: nodes with the edges between them, and notes. */
export interface Part {
  readonly graph: Graph;
  readonly notes: readonly Note[];
}

/** How much it is, in words. */
export function sizeOf({ graph, notes }: Part): string {
  return editorText.part(graph.nodes.length, notes.length);
}

/** A part of a workflow as it is copied: JSON that can be sent to a colleague. */
export function copied({ graph: { nodes, edges }, notes }: Part): string {
  return printExact(addNotes({ nodes: [...nodes], edges: [...edges] }, notes).document);
}

/** The document with a part pasted below what it has; returns the ids of its nodes too. */
export function pastedInto(document: JsonObject, { graph, notes }: Part) {
  const before = pictureOf(document);
  const lower = apart(graph, before);
  const grown = paste(before, lower);
  const moved = moveAlong(notes, placed(graph), lower);
  // One that comes alone stands beside the one that it is a copy of.
  const beside =
    graph.nodes.length > 0 ? moved : notes.map((note) => ({ ...note, x: note.x + 32, y: note.y + 32 }));
  return { document: addNotes(withGraph(document, placed(grown.graph)), beside).document, ids: grown.ids };
}

/** Reads what was copied; nothing where it is no part of a workflow. A whole workflow or a bundle is one too. */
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
