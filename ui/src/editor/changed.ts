import { isObject, printExact, scalar, type JsonObject } from "../format/exact";
import { changedText as text } from "../text/editor";
import { graphOf, type Graph, type GraphNode } from "./graph";
import { positionOf } from "./layout";

const SEEN_ONLY = ["x", "y"];

/** Cached, because entries are immutable and most survive a change to their document. */
const written = new WeakMap<JsonObject, string>();

/** Serializes an entry without its canvas position. */
function said(value: JsonObject): string {
  const isReported = ([name]: [string, unknown]) => !SEEN_ONLY.includes(name);
  const found =
    written.get(value) ?? printExact(Object.fromEntries(Object.entries(value).filter(isReported)));
  written.set(value, found);
  return found;
}

function compare(noun: string, before: readonly JsonObject[], after: readonly JsonObject[]): string[] {
  const byId = (all: readonly JsonObject[]) => new Map(all.map((each) => [scalar(each["id"]), said(each)]));
  const [old, now] = [byId(before), byId(after)];
  return [...new Set([...old.keys(), ...now.keys()])].flatMap((id) => {
    if (!old.has(id)) return [text.added(noun, id)];
    if (!now.has(id)) return [text.removed(noun, id)];
    return old.get(id) === now.get(id) ? [] : [text.changed(noun, id)];
  });
}

const notesOf = ({ notes }: JsonObject) => (Array.isArray(notes) ? notes.filter(isObject) : []);

/** Counts the nodes whose position changed. */
function moved(before: Graph, after: Graph): number {
  const positionKey = (node: GraphNode) => {
    const { x, y } = positionOf(node) ?? {};
    return `${x ?? "–"}/${y ?? "–"}`;
  };
  const positions = new Map(before.nodes.map((node) => [node.id, positionKey(node)]));
  return after.nodes.filter((node) => (positions.get(node.id) ?? positionKey(node)) !== positionKey(node))
    .length;
}

/** Describes each difference between two workflow documents. */
export function differences(before: JsonObject, after: JsonObject): string[] {
  const [old, now] = [graphOf(before), graphOf(after)];
  const rest = new Set([...Object.keys(before), ...Object.keys(after)]);
  const settings = [...rest].filter((name) => {
    if (["nodes", "edges", "notes"].includes(name)) return false;
    const [was, is] = [before, after].map((each) => JSON.stringify(each[name]));
    return was !== is;
  });
  const movedCount = moved(old, now);
  return [
    ...compare(text.node, old.nodes, now.nodes),
    ...compare(text.edge, old.edges, now.edges),
    ...compare(text.note, notesOf(before), notesOf(after)),
    ...settings.map((name) => text.changed(text.setting, name)),
    ...(movedCount > 0 ? [text.moved(movedCount)] : []),
  ];
}
