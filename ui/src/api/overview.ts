import { queryOptions } from "@tanstack/react-query";
import { api, data, type Schemas } from "./client";

/** A workflow summary: whether it is enabled, and its status. */
export type WorkflowBrief = Schemas["WorkflowBrief"];

/**
 * All workflows in a single response, so that no problem hides on a later page. Includes source and sink
 * names.
 */
export const overviewQuery = queryOptions({
  queryKey: ["workflows", "overview"],
  queryFn: () => data(api.GET("/api/overview")),
  // Statuses are streamed; only the set of workflows needs polling.
  refetchInterval: 15_000,
});

/** Workflow, source and sink names, for pages that do not load all workflows. */
export const namesQuery = queryOptions({
  queryKey: ["workflows", "names"],
  queryFn: () => data(api.GET("/api/overview", { params: { query: { names: true } } })),
});
