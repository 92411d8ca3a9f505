import { isObject, printExact, scalar, type Json, type JsonObject } from "../format/exact";
import { graphOf, withDefaultId } from "./graph";

/** The path of a value that both sides changed. */
export type ConflictPath = readonly string[];

export interface MergeResult {
  readonly document: JsonObject;
  /** Conflicting paths, where the first side's value wins. */
  readonly conflicts: readonly ConflictPath[];
}

type OptionalJson = Json | undefined;

const same = (a: OptionalJson, b: OptionalJson) =>
  a === b || (a !== undefined && b !== undefined && printExact(a) === printExact(b));

/** Canvas positions never count as conflicts. */
const POSITION_KEYS = ["x", "y"];

/** Indexes an array by ID; `undefined` if an ID is missing or duplicated. */
function byId(value: OptionalJson): JsonObject | undefined {
  if (!Array.isArray(value)) return undefined;
  const entries = value.map((item) => [isObject(item) ? scalar(item["id"]) : "", item] as const);
  const ids = new Set(entries.map(([id]) => id));
  return ids.has("") || ids.size < entries.length ? undefined : Object.fromEntries(entries);
}

function mergeMembers(
  base: JsonObject,
  ours: JsonObject,
  theirs: JsonObject,
  path: ConflictPath,
  conflicts: ConflictPath[],
) {
  const names = new Set([...Object.keys(theirs), ...Object.keys(ours)]);
  const entries = [...names].flatMap((name) => {
    const value = merge(base[name], ours[name], theirs[name], [...path, name], conflicts);
    return value === undefined ? [] : [[name, value] as const];
  });
  return Object.fromEntries(entries);
}

function merge(
  base: OptionalJson,
  local: OptionalJson,
  theirs: OptionalJson,
  path: ConflictPath,
  conflicts: ConflictPath[],
): OptionalJson {
  if (same(local, theirs) || same(base, theirs)) return local;
  if (same(base, local)) return theirs;
  if (isObject(local) && isObject(theirs)) {
    return mergeMembers(isObject(base) ? base : {}, local, theirs, path, conflicts);
  }
  const [ours, others] = [byId(local), byId(theirs)];
  if (ours && others) return Object.values(mergeMembers(byId(base) ?? {}, ours, others, path, conflicts));
  if (!POSITION_KEYS.includes(path.at(-1) ?? "")) conflicts.push(path);
  return local;
}

/** Gives edges without an ID their default ID. */
const withIds = (document: JsonObject): JsonObject =>
  Array.isArray(document["edges"]) ? { ...document, edges: document["edges"].map(withDefaultId) } : document;

/** Restores a node that one side removed and the other connected. */
function restoreConnectedNodes(
  document: JsonObject,
  sides: readonly JsonObject[],
  conflicts: ConflictPath[],
): JsonObject {
  const { nodes, edges } = graphOf(document);
  const nodeIds = new Set(nodes.map(({ id }) => id));
  const connectedIds = new Set(edges.flatMap((edge) => [edge.source_id, edge.target_id]));
  const before = sides.flatMap((side) => graphOf(side).nodes);
  const restored = [...connectedIds].flatMap((id) => {
    const node = nodeIds.has(id) ? undefined : before.find((item) => item.id === id);
    return node ? [node] : [];
  });
  if (restored.length === 0) return document;
  conflicts.push(...restored.map(({ id }) => ["nodes", id]));
  return { ...document, nodes: [...nodes, ...restored] };
}

/** Three-way merge of a document. On conflict `ours` wins, and the path is reported. */
export function mergeDocuments(base: JsonObject, ours: JsonObject, theirs: JsonObject): MergeResult {
  const conflicts: ConflictPath[] = [];
  const document = mergeMembers(withIds(base), withIds(ours), withIds(theirs), [], conflicts);
  return { document: restoreConnectedNodes(document, [ours, theirs], conflicts), conflicts };
}
