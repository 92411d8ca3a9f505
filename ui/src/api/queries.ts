import { queryOptions } from "@tanstack/react-query";
import { api, data } from "./client";
import type { ListQuery } from "./lists";

/** One page of workflows. */
export const workflowsQuery = (query: ListQuery = {}) =>
  queryOptions({
    queryKey: ["workflows", query],
    queryFn: () => data(api.GET("/api/workflows", { params: { query } })),
  });
