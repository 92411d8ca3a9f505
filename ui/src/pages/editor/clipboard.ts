import { parseNotes, type Note } from "../../editor/note";
import { addNotes, moveAlong } from "../../editor/notes";
import { positionedGraphOf, withGraph } from "../../editor/draft";
import { moveBelow, withPositions } from "../../editor/layout";
import { graphOf, paste, type Graph } from "../../editor/graph";
import { isObject, parseExact, printExact, type JsonObject } from "../../format/exact";
import { editorText } from "../../text/editor";

/** A workflow fragment: steps, the edges between them, and notes. */
export interface WorkflowFragment {
  readonly graph: Graph;
  readonly notes: readonly Note[];
}

/** Describes a fragment's size. */
export function sizeOf({ graph, notes }: WorkflowFragment): string {
  return editorText.fragmentSize(graph.nodes.length, notes.length);
}

/** Serializes a fragment as shareable JSON. */
export function serializeFragment({ graph: { nodes, edges }, notes }: WorkflowFragment): string {
  return printExact(addNotes({ nodes: [...nodes], edges: [...edges] }, notes).document);
}

/** Pastes a fragment below the existing content. Also returns the new step IDs. */
export function pasteInto(document: JsonObject, { graph, notes }: WorkflowFragment) {
  const before = positionedGraphOf(document);
  const shifted = moveBelow(graph, before);
  const updated = paste(before, shifted);
  const moved = moveAlong(notes, withPositions(graph), shifted);
  // A note pasted on its own is placed next to the original.
  const placedNotes =
    graph.nodes.length > 0 ? moved : notes.map((note) => ({ ...note, x: note.x + 32, y: note.y + 32 }));
  return {
    document: addNotes(withGraph(document, withPositions(updated.graph)), placedNotes).document,
    ids: updated.ids,
  };
}

/** Parses the clipboard as a fragment, workflow or bundle; `undefined` if it is none of these. */
export function parseFragment(text: string): WorkflowFragment | undefined {
  try {
    const value = parseExact(text);
    if (!isObject(value)) return undefined;
    const inner = value["workflow"];
    const document = isObject(inner) ? inner : value;
    const fragment = { graph: graphOf(document), notes: parseNotes(document["notes"]) };
    return fragment.graph.nodes.length + fragment.notes.length === 0 ? undefined : fragment;
  } catch {
    return undefined;
  }
}
