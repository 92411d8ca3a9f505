import { isObject, printExact, scalar, type Json, type JsonObject } from "../format/exact";
import { graphOf, named } from "./graph";

/** The path of a value that both sides changed. */
export type ConflictPath = readonly string[];

export interface MergeResult {
  readonly document: JsonObject;
  /** Conflicting paths, where the first side's value wins. */
  readonly clashes: readonly ConflictPath[];
}

type OptionalJson = Json | undefined;

const same = (one: OptionalJson, other: OptionalJson) =>
  one === other || (one !== undefined && other !== undefined && printExact(one) === printExact(other));

/** Canvas positions never count as conflicts. */
const PLACE = ["x", "y"];

/** Indexes an array by ID; `undefined` if an ID is missing or duplicated. */
function byId(value: OptionalJson): JsonObject | undefined {
  if (!Array.isArray(value)) return undefined;
  const found = value.map((each) => [isObject(each) ? scalar(each["id"]) : "", each] as const);
  const ids = new Set(found.map(([id]) => id));
  return ids.has("") || ids.size < found.length ? undefined : Object.fromEntries(found);
}

function members(
  base: JsonObject,
  ours: JsonObject,
  theirs: JsonObject,
  path: ConflictPath,
  clashes: ConflictPath[],
) {
  const names = new Set([...Object.keys(theirs), ...Object.keys(ours)]);
  const entries = [...names].flatMap((name) => {
    const value = merge(base[name], ours[name], theirs[name], [...path, name], clashes);
    return value === undefined ? [] : [[name, value] as const];
  });
  return Object.fromEntries(entries);
}

function merge(
  base: OptionalJson,
  local: OptionalJson,
  theirs: OptionalJson,
  path: ConflictPath,
  clashes: ConflictPath[],
): OptionalJson {
  if (same(local, theirs) || same(base, theirs)) return local;
  if (same(base, local)) return theirs;
  if (isObject(local) && isObject(theirs)) {
    return members(isObject(base) ? base : {}, local, theirs, path, clashes);
  }
  const [ours, others] = [byId(local), byId(theirs)];
  if (ours && others) return Object.values(members(byId(base) ?? {}, ours, others, path, clashes));
  if (!PLACE.includes(path.at(-1) ?? "")) clashes.push(path);
  return local;
}

/** Gives edges without an ID their default ID. */
const withIds = (document: JsonObject): JsonObject =>
  Array.isArray(document["edges"]) ? { ...document, edges: document["edges"].map(named) } : document;

/** Restores a node that one side removed and the other connected. */
function restoreConnectedNodes(
  document: JsonObject,
  sides: readonly JsonObject[],
  clashes: ConflictPath[],
): JsonObject {
  const { nodes, edges } = graphOf(document);
  const nodeIds = new Set(nodes.map(({ id }) => id));
  const ends = new Set(edges.flatMap((edge) => [edge.source_id, edge.target_id]));
  const before = sides.flatMap((side) => graphOf(side).nodes);
  const back = [...ends].flatMap((id) => {
    const node = nodeIds.has(id) ? undefined : before.find((each) => each.id === id);
    return node ? [node] : [];
  });
  if (back.length === 0) return document;
  clashes.push(...back.map(({ id }) => ["nodes", id]));
  return { ...document, nodes: [...nodes, ...back] };
}

/** Three-way merge of a document. On conflict `mine` wins, and the path is reported. */
export function mergeDocuments(base: JsonObject, ours: JsonObject, theirs: JsonObject): MergeResult {
  const clashes: ConflictPath[] = [];
  const document = members(withIds(base), withIds(ours), withIds(theirs), [], clashes);
  return { document: restoreConnectedNodes(document, [ours, theirs], clashes), clashes };
}
