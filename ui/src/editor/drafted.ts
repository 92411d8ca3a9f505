// Besides the workflow, a draft holds the sources and sinks that it adds or changes, and the sample message.
// A source or sink with an `etag` changes that saved version. One without is new, with a provisional ID.
import type { Side } from "../api/connections";
import { isObject, without, type JsonObject } from "../format/exact";
import { withMember } from "../forms/schema";
import { graphOf, type GraphNode } from "./graph";

export const SIDES: readonly Side[] = ["sources", "sinks"];

const DRAFT_KEYS = [...SIDES, "sample"];

/** A source or sink in a draft, and a step that uses it. */
export interface DraftedConnector {
  readonly node: GraphNode;
  readonly pointer: string;
  readonly value: JsonObject;
  readonly isNew: boolean;
}

/** The workflow in a draft. Unlike the draft, it has no secrets and can be shown. */
export const workflowOf = (draft: JsonObject) => without(draft, DRAFT_KEYS);

/** Replaces the workflow in a draft. */
export const withWorkflow = (draft: JsonObject, workflow: JsonObject): JsonObject =>
  DRAFT_KEYS.reduce((merged, key) => withMember(merged, key, draft[key]), workflow);

/** A draft's sources or sinks. Those of removed steps stay, so that undo and paste find their secrets. */
export function listOf(draft: JsonObject, side: Side): JsonObject[] {
  const list = draft[side];
  return Array.isArray(list) ? list.filter(isObject) : [];
}

/** The draft's version of a step's source or sink, if it has one. */
export function draftedFor(draft: JsonObject, node: GraphNode): DraftedConnector | undefined {
  if (node.type !== "source" && node.type !== "sink") return undefined;
  const list = listOf(draft, `${node.type}s`);
  const index = list.findIndex((item) => item["id"] === node.ref_id);
  const value = list[index];
  return value && { node, pointer: `/${node.type}s/${index}`, value, isNew: value["etag"] === undefined };
}

/** The sources and sinks that publishing a draft saves. */
export const draftedConnectors = (draft: JsonObject): DraftedConnector[] =>
  graphOf(draft).nodes.flatMap((node) => draftedFor(draft, node) ?? []);

/** Adds or replaces a source or sink, or removes it if `value` is `undefined`. */
export function withDrafted(draft: JsonObject, side: Side, id: string, value: JsonObject | undefined) {
  const list = listOf(draft, side);
  const index = list.findIndex((item) => item["id"] === id);
  const next = list.toSpliced(index === -1 ? list.length : index, 1, ...(value ? [value] : []));
  return withMember(draft, side, next.length > 0 ? next : undefined);
}

/** Changes the configuration of each source and sink. */
export function mapConfigs(
  draft: JsonObject,
  change: (config: JsonObject, connector: JsonObject, side: Side) => JsonObject,
): JsonObject {
  const changed = { ...draft };
  for (const side of SIDES.filter((name) => name in draft)) {
    changed[side] = listOf(draft, side).map((item) => ({
      ...item,
      config: change(isObject(item["config"]) ? item["config"] : {}, item, side),
    }));
  }
  return changed;
}

/** An ID for a new source or sink. The server replaces it on publishing. */
export const provisionalId = () => `new-${crypto.getRandomValues(new Uint32Array(1)).join("")}`;
