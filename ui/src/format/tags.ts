import { member, printExact, without, type JsonObject } from "./exact";

/** Maximum tag count and tag length. */
export const TAGS_MAX = 20;
export const TAG_LENGTH = 50;

/** Tags to add and remove. */
export interface TagChange {
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

/** The tags of a workflow, source or sink. */
export function tagsOf(document: object): readonly string[] {
  const tags = "tags" in document ? document.tags : undefined;
  return Array.isArray(tags) ? tags.filter((tag) => typeof tag === "string") : [];
}

/** The difference between two tag lists. */
export const changeOf = (before: readonly string[], after: readonly string[]): TagChange => ({
  add: after.filter((tag) => !before.includes(tag)),
  remove: before.filter((tag) => !after.includes(tag)),
});

/** Applies a tag change. Returns the same object if nothing changes. */
export function retagged(document: JsonObject, { add, remove }: TagChange): JsonObject {
  const before = tagsOf(document);
  const after = [...new Set([...before.filter((tag) => !remove.includes(tag)), ...add])];
  if (after.length === before.length && after.every((tag) => before.includes(tag))) return document;
  return after.length === 0 ? without(document, ["tags"]) : { ...document, tags: after };
}

/**
 * Merges concurrent tag changes into an edit; `undefined` if the edit also changes tags or other fields
 * changed concurrently.
 */
export function withTheirTags(
  base: JsonObject,
  ours: JsonObject,
  theirs: JsonObject,
): JsonObject | undefined {
  const rest = (document: JsonObject) => printExact(without(document, ["tags"]));
  const tags = (document: JsonObject) => JSON.stringify(tagsOf(document));
  if (rest(base) !== rest(theirs) || tags(base) !== tags(ours)) return undefined;
  const theirTags = member(theirs, "tags");
  return theirTags === undefined ? without(ours, ["tags"]) : { ...ours, tags: theirTags };
}
