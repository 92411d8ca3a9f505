import { queryOptions } from "@tanstack/react-query";
import { api, data } from "./client";

export interface SearchResults {
  readonly id: string;
  readonly name: string | undefined;
}

/** Maximum results per resource type. */
const LIMIT = 8;

const named = (each: { id: string }): SearchResults => {
  const name = (each as { name?: unknown }).name;
  return { id: each.id, name: typeof name === "string" && name !== "" ? name : undefined };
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
        workflows: workflows.data.map(named),
        sources: sources.data.map(named),
        sinks: sinks.data.map(named),
      };
    },
  });
