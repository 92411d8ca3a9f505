import { isObject, printExact, scalar, type JsonObject } from "../format/exact";
import { changedText as text } from "../text/editor";
import { draftedConnectors, workflowOf } from "./drafted";
import { graphOf, type Graph, type GraphNode } from "./graph";
import { positionOf } from "./layout";

const POSITION_KEYS = ["x", "y"];

/** Cached, because entries are immutable and most survive a change to their document. */
const cache = new WeakMap<JsonObject, string>();

/** Serializes an entry without its canvas position. */
function serialize(value: JsonObject): string {
  const isCompared = ([name]: [string, unknown]) => !POSITION_KEYS.includes(name);
  const text = cache.get(value) ?? printExact(Object.fromEntries(Object.entries(value).filter(isCompared)));
  cache.set(value, text);
  return text;
}

function compare(noun: string, before: readonly JsonObject[], after: readonly JsonObject[]): string[] {
  const byId = (entries: readonly JsonObject[]) =>
    new Map(entries.map((entry) => [scalar(entry["id"]), serialize(entry)]));
  const [old, current] = [byId(before), byId(after)];
  return [...new Set([...old.keys(), ...current.keys()])].flatMap((id) => {
    if (!old.has(id)) return [text.added(noun, id)];
    if (!current.has(id)) return [text.removed(noun, id)];
    return old.get(id) === current.get(id) ? [] : [text.changed(noun, id)];
  });
}

const notesOf = ({ notes }: JsonObject) => (Array.isArray(notes) ? notes.filter(isObject) : []);

/** Counts the nodes whose position changed. */
function countMoved(before: Graph, after: Graph): number {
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
  const [old, current] = [graphOf(before), graphOf(after)];
  const keys = new Set([...Object.keys(before), ...Object.keys(workflowOf(after))]);
  const settings = [...keys].filter((name) => {
    if (["nodes", "edges", "notes"].includes(name)) return false;
    const [oldValue, newValue] = [before, after].map((item) => JSON.stringify(item[name]));
    return oldValue !== newValue;
  });
  const movedCount = countMoved(old, current);
  return [
    ...compare(text.node, old.nodes, current.nodes),
    ...draftedConnectors(after)
      .filter(({ isNew }) => !isNew)
      .map(({ node }) => text.changed(node.type, node.ref_id ?? "")),
    ...compare(text.edge, old.edges, current.edges),
    ...compare(text.note, notesOf(before), notesOf(after)),
    ...settings.map((name) => text.changed(text.setting, name)),
    ...(movedCount > 0 ? [text.moved(movedCount)] : []),
  ];
}
