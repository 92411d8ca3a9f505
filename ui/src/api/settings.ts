import { queryOptions } from "@tanstack/react-query";
import { isLosslessNumber, parse, stringify } from "lossless-json";
import { api, data, csrfHeader, type Schemas } from "./client";

/** A setting. Numbers in its value keep full precision. */
export interface Setting {
  readonly name: string;
  readonly value: unknown;
  readonly etag: string;
  readonly changed_at: string;
}

/** The ETag of a setting that is at its default. */
export const DEFAULT_ETAG = '"0"';

/** The placeholder that the API returns instead of a secret. */
const MASK = "$secret";

/** Whether the entire value is a stored secret. */
export function isSecret(value: unknown): boolean {
  return typeof value === "object" && value !== null && MASK in value;
}

/** Formats a value for editing: strings as they are, everything else as JSON. */
export function formatForEditing(value: unknown): { kind: "text" | "json"; text: string } {
  if (typeof value === "string") return { kind: "text", text: value };
  return { kind: "json", text: stringify(value, null, 2) ?? "null" };
}

/** Formats a value on one line for the list. */
export function formatInline(value: unknown): string {
  if (typeof value === "string") return value;
  if (isLosslessNumber(value)) return value.toString();
  return stringify(value) ?? "null";
}

/** Builds the request body, keeping typed JSON byte for byte. Throws if it is invalid. */
export function settingBody(kind: "text" | "json", text: string): string {
  if (kind === "text") return `{"value":${JSON.stringify(text)}}`;
  parse(text);
  return `{"value":${text}}`;
}

/** Parses a response without rounding numbers. */
export function parseSettings(body: string): Setting[] {
  return (parse(body) as { data: Setting[] }).data;
}

export const settingsQuery = queryOptions({
  queryKey: ["settings"],
  queryFn: async () => parseSettings(await data(api.GET("/api/settings", { parseAs: "text" }))),
});

export const databaseQuery = queryOptions({
  queryKey: ["database"],
  queryFn: () => data(api.GET("/api/config/database")),
});

export type DatabaseDraft = Schemas["DatabaseDraft"];
export type DatabaseChange = Schemas["DatabaseChange"];

/** The saved database configuration that takes effect after a restart. */
export const pendingDatabaseQuery = queryOptions({
  queryKey: ["database", "pending"],
  queryFn: () => data(api.GET("/api/config/database/pending")),
});

export const testDatabase = (body: DatabaseDraft) =>
  data(api.POST("/api/config/database/test", { params: csrfHeader, body }));

export const saveDatabase = (body: DatabaseDraft) =>
  data(api.PUT("/api/config/database", { params: csrfHeader, body }));

const conditionalParams = (name: string, etag: string) => ({
  path: { name },
  header: { "If-Match": etag, ...csrfHeader.header },
});

export const readSetting = async (name: string): Promise<Setting> => {
  const request = api.GET("/api/settings/{name}", { params: { path: { name } }, parseAs: "text" });
  return parse(await data(request)) as Setting;
};

/** Saves a setting. `draft` comes from `settingBody`. */
export const saveSetting = (name: string, etag: string, draft: string) =>
  data(
    api.PUT("/api/settings/{name}", {
      params: conditionalParams(name, etag),
      body: { value: undefined },
      bodySerializer: () => draft,
      headers: { "Content-Type": "application/json" },
      parseAs: "text",
    }),
  );

export const removeSetting = (name: string, etag: string) =>
  data(api.DELETE("/api/settings/{name}", { params: conditionalParams(name, etag) }));
