import { queryOptions } from "@tanstack/react-query";
import { api, data, type Schemas } from "./client";

/** A workflow among all of them: whether it is to run, and how it is. */
export type Brief = Schemas["WorkflowBrief"];

/** All workflows, in one answer: a problem of the last one is a problem too. Beside them stands what sources and sinks are called. */
export const overviewQuery = queryOptions({
  queryKey: ["workflows", "overview"],
  queryFn: () => data(api.GET("/api/overview")),
  // How they are is streamed; which there are is asked now and then.
  refetchInterval: 15_000,
});

/** What sources and sinks are called, for pages that do not show all workflows. */
export const namesQuery = queryOptions({
  queryKey: ["workflows", "names"],
  queryFn: () => data(api.GET("/api/overview", { params: { query: { names: true } } })),
});
