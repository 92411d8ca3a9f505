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
  mine: JsonObject,
  theirs: JsonObject,
  at: ConflictPath,
  clashes: ConflictPath[],
) {
  const names = new Set([...Object.keys(theirs), ...Object.keys(mine)]);
  const kept = [...names].flatMap((name) => {
    const value = merge(base[name], mine[name], theirs[name], [...at, name], clashes);
    return value === undefined ? [] : [[name, value] as const];
  });
  return Object.fromEntries(kept);
}

function merge(
  base: OptionalJson,
  mine: OptionalJson,
  theirs: OptionalJson,
  at: ConflictPath,
  clashes: ConflictPath[],
): OptionalJson {
  if (same(mine, theirs) || same(base, theirs)) return mine;
  if (same(base, mine)) return theirs;
  if (isObject(mine) && isObject(theirs)) {
    return members(isObject(base) ? base : {}, mine, theirs, at, clashes);
  }
  const [ours, others] = [byId(mine), byId(theirs)];
  if (ours && others) return Object.values(members(byId(base) ?? {}, ours, others, at, clashes));
  if (!PLACE.includes(at.at(-1) ?? "")) clashes.push(at);
  return mine;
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
  const known = new Set(nodes.map(({ id }) => id));
  const ends = new Set(edges.flatMap((edge) => [edge.source_id, edge.target_id]));
  const before = sides.flatMap((side) => graphOf(side).nodes);
  const back = [...ends].flatMap((id) => {
    const node = known.has(id) ? undefined : before.find((each) => each.id === id);
    return node ? [node] : [];
  });
  if (back.length === 0) return document;
  clashes.push(...back.map(({ id }) => ["nodes", id]));
  return { ...document, nodes: [...nodes, ...back] };
}

/** Three-way merge of a document. On conflict `mine` wins, and the path is reported. */
export function mergeDocuments(base: JsonObject, mine: JsonObject, theirs: JsonObject): MergeResult {
  const clashes: ConflictPath[] = [];
  const document = members(withIds(base), withIds(mine), withIds(theirs), [], clashes);
  return { document: restoreConnectedNodes(document, [mine, theirs], clashes), clashes };
}
