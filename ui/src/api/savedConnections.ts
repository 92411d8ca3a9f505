import { queryOptions } from "@tanstack/react-query";
import { printExact, type JsonObject } from "../format/exact";
import { api, csrfHeader, data, rawBody } from "./client";

/** A named connection: an address and credentials that sources and sinks share. */
export interface SavedConnection {
  readonly id: string;
  readonly name?: string;
  readonly type: string;
  readonly config: JsonObject;
  readonly allow_editors?: boolean;
  readonly etag: string;
}

const PAGE_SIZE = 200;

export const savedConnectionsQuery = queryOptions({
  queryKey: ["connections"],
  queryFn: async () => {
    const all: SavedConnection[] = [];
    for (let page = 1; ; page += 1) {
      const query = { page, limit: PAGE_SIZE };
      const { data: items } = await data(api.GET("/api/connections", { params: { query } }));
      all.push(...(items as SavedConnection[]));
      if (items.length < PAGE_SIZE) return all;
    }
  },
});

export const usageQuery = (id: string) =>
  queryOptions({
    queryKey: ["connection-usage", id],
    staleTime: 0,
    queryFn: () => data(api.GET("/api/connections/{id}/usage", { params: { path: { id } } })),
  });

const conditional = ({ id, etag }: SavedConnection) => ({
  path: { id },
  header: { ...csrfHeader.header, "If-Match": etag },
});

/** Creates a connection, or replaces the version `previous`. */
export async function saveConnection(document: JsonObject, previous: SavedConnection | undefined) {
  const body = rawBody(printExact(document));
  const saved = previous
    ? await data(api.PUT("/api/connections/{id}", { params: conditional(previous), ...body }))
    : await data(api.POST("/api/connections", { params: csrfHeader, ...body }));
  return saved as SavedConnection;
}

export const deleteSavedConnection = (connection: SavedConnection) =>
  data(api.DELETE("/api/connections/{id}", { params: conditional(connection) }));

export const testSavedConnection = (id: string) =>
  data(api.POST("/api/connections/{id}/test", { params: { path: { id }, ...csrfHeader } }));
