import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, versioned, type Schemas } from "./client";

export type SchemaView = Schemas["SchemaView"];
export type SchemaVersion = Schemas["SchemaVersionView"];
export type SchemaDraft = Schemas["SchemaDraft"];

/** Supported schema formats. */
export const SCHEMA_TYPES = ["json", "avro", "protobuf"] as const;

/** Compatibility modes for new versions. */
export const COMPATIBILITIES = [
  "backward",
  "backward_transitive",
  "forward",
  "forward_transitive",
  "full",
  "full_transitive",
  "none",
] as const;

export const schemasQuery = (query: { page: number; limit: number; search?: string }) =>
  queryOptions({
    queryKey: ["schemas", "page", query],
    placeholderData: keepPreviousData,
    queryFn: () => data(api.GET("/api/schemas", { params: { query } })),
  });

export const schemaQuery = (id: string) =>
  queryOptions({
    queryKey: ["schemas", "one", id],
    queryFn: () => versioned<SchemaView>(api.GET("/api/schemas/{id}", { params: { path: { id } } })),
  });

export const schemaVersionsQuery = (id: string) =>
  queryOptions({
    queryKey: ["schemas", "one", id, "versions"],
    queryFn: async () =>
      (await data(api.GET("/api/schemas/{id}/versions", { params: { path: { id } } }))).data,
  });

export const schemaUsedByQuery = (id: string) =>
  queryOptions({
    queryKey: ["schemas", "one", id, "workflows"],
    queryFn: async () =>
      (await data(api.GET("/api/schemas/{id}/workflows", { params: { path: { id } } }))).workflows,
  });

export const registerSchema = (body: SchemaDraft) =>
  data(api.POST("/api/schemas", { params: csrfHeader, body }));

export const deleteSchema = (id: string, etag: string) =>
  data(
    api.DELETE("/api/schemas/{id}", {
      params: { path: { id }, header: { ...csrfHeader.header, "If-Match": etag } },
    }),
  );
