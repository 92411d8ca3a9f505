import { queryOptions } from "@tanstack/react-query";
import { api, data } from "./client";

export interface SearchResult {
  readonly id: string;
  readonly name: string | undefined;
}

/** Maximum results per resource type. */
const LIMIT = 8;

const toResult = (item: { id: string }): SearchResult => {
  const name = (item as { name?: unknown }).name;
  return { id: item.id, name: typeof name === "string" && name !== "" ? name : undefined };
};

/** Server-side search for workflows, sources and sinks by ID or name. */
export const globalSearchQuery = (search: string) =>
  queryOptions({
    queryKey: ["found", search],
    enabled: search !== "",
    placeholderData: (before) => before,
    queryFn: async () => {
      const params = { query: { search, limit: LIMIT } };
      const [workflows, sources, sinks] = await Promise.all([
        data(api.GET("/api/workflows", { params })),
        data(api.GET("/api/sources", { params })),
        data(api.GET("/api/sinks", { params })),
      ]);
      return {
        workflows: workflows.data.map(toResult),
        sources: sources.data.map(toResult),
        sinks: sinks.data.map(toResult),
      };
    },
  });
