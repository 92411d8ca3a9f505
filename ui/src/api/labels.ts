import { queryOptions } from "@tanstack/react-query";
import { printExact } from "../format/exact";
import { retagged, tagsOf, type TagChange } from "../format/tags";
import { labelText } from "../text/labels";
import { api, data, csrfHeader } from "./client";
import { OPERATIONS, readConnection, updateConnection } from "./connections";
import type { ResourceKind } from "./lists";
import { asProblem } from "./problem";
import { readWorkflow, saveWorkflow } from "./workflows";

/** Tag usage counts per resource type. */
export type Tags = Record<ResourceKind, Record<string, number>>;

/** The IDs of a user's favorites. */
export type Favorites = Record<ResourceKind, string[]>;

/** In a mixed-version cluster, older nodes do not support labels. Treat that as having none. */
async function withFallback<T>(request: Promise<T>, fallback: T): Promise<T> {
  try {
    return await request;
  } catch (error) {
    if (asProblem(error).isMissing) return fallback;
    throw error;
  }
}

export const tagsQuery = queryOptions({
  queryKey: ["tags"],
  queryFn: () => withFallback<Tags>(data(api.GET("/api/tags")), { workflows: {}, sources: {}, sinks: {} }),
});

export const favoritesQuery = queryOptions({
  queryKey: ["favourites"],
  staleTime: 60_000,
  queryFn: () =>
    withFallback<Favorites>(data(api.GET("/api/me/favourites")), { workflows: [], sources: [], sinks: [] }),
});

/** Adds or removes a favorite for the current user. */
export const setFavorite = (kind: ResourceKind, id: string, on: boolean) => {
  const params = { path: { kind, id }, ...csrfHeader };
  const path = "/api/me/favourites/{kind}/{id}";
  return data(on ? api.PUT(path, { params }) : api.DELETE(path, { params }));
};

/** The operation that saves a resource, including its tags. */
export const SAVE_OPERATIONS: Readonly<Record<ResourceKind, string>> = {
  workflows: "updateWorkflow",
  sources: OPERATIONS.sources.update,
  sinks: OPERATIONS.sinks.update,
};

/** Applies a tag change to the latest version of a resource. Returns whether anything changed. */
export async function changeTags(kind: ResourceKind, id: string, change: TagChange): Promise<boolean> {
  const { document, etag } = await (kind === "workflows" ? readWorkflow(id) : readConnection(kind, id));
  const next = retagged(document, change);
  if (next === document) return false;
  await (kind === "workflows"
    ? saveWorkflow(id, printExact(next), etag, labelText.message(tagsOf(next)))
    : updateConnection(kind, id, next, etag));
  return true;
}
