import { queryOptions } from "@tanstack/react-query";
import { api, data, type Schemas } from "./client";

export type History = Schemas["History"];
export type HistoryEvent = Schemas["Event"];
export type TimelineResponse = Schemas["Timeline"];

/** Time ranges for charts and timelines, ending now. */
export const RANGES = { "1h": 3_600_000, "12h": 43_200_000, "2d": 172_800_000, "30d": 2_592_000_000 };
export type Range = keyof typeof RANGES;

/** The scope of a history query. Empty means everything. */
export interface HistoryScope {
  readonly workflow?: string;
  readonly source?: string;
  readonly sink?: string;
  readonly node?: string;
}

/** Throughput, backlog and error time series. */
export const historyQuery = (scope: HistoryScope, range: Range) =>
  queryOptions({
    queryKey: ["history", scope, range],
    queryFn: () => {
      const query = { ...scope, from_ms: Date.now() - RANGES[range] };
      return data(api.GET("/api/history", { params: { query } }));
    },
    refetchInterval: range === "1h" ? 10_000 : 60_000,
    placeholderData: (before) => before,
  });

/** Events, newest first. */
export const timelineQuery = (workflow: string | undefined, range: Range) =>
  queryOptions({
    queryKey: ["timeline", workflow, range],
    queryFn: () => {
      const scope = workflow === undefined ? {} : { workflow };
      const query = { ...scope, from_ms: Date.now() - RANGES[range], limit: 500 };
      return data(api.GET("/api/timeline", { params: { query } }));
    },
    refetchInterval: 15_000,
    placeholderData: (before) => before,
  });
