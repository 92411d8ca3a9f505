import { queryOptions } from "@tanstack/react-query";
import { api, data, type Schemas } from "./client";

export type LogLine = Schemas["LogLine"];
export type LogLevel = Schemas["LogLevel"];

export const LEVELS: readonly LogLevel[] = ["debug", "info", "warn", "error"];

/** Server-side log filters. */
export interface LogFilter {
  readonly level?: LogLevel;
  readonly workflow?: string;
}

/** Maximum lines per response. */
export const LINES_MAX = 1000;

/** All nodes' latest log lines, starting at a sequence number. */
export function readLogs(filter: LogFilter, from: number): Promise<Schemas["Logs"]> {
  return data(
    api.GET("/api/logs", { params: { query: { ...filter, all_nodes: true, from, limit: LINES_MAX } } }),
  );
}

/** Log lines from the minute around a timestamp. */
export const logsAroundQuery = (filter: LogFilter, atMs: number) =>
  queryOptions({
    queryKey: ["logs", filter, atMs],
    queryFn: () => {
      const query = {
        ...filter,
        all_nodes: true,
        from_ms: atMs - 30_000,
        until_ms: atMs + 30_000,
        limit: LINES_MAX,
      };
      return data(api.GET("/api/logs", { params: { query } }));
    },
  });

/** The URL of the live log stream. */
export function logStream(filter: LogFilter): string {
  const query = new URLSearchParams({ logs: "true", all_nodes: "true", ...filter });
  return `/api/events?${query.toString()}`;
}
