import { infiniteQueryOptions, queryOptions, skipToken } from "@tanstack/react-query";
import { api, data, csrfHeader, type Schemas } from "./client";

export type RetainedMessage = Schemas["KeptMessage"];
export type RetainedPage = Schemas["KeptPage"];
export type ResendJob = Schemas["ResendJob"];

/** Sequence numbers, and the buffer that they refer to. */
export type MessagePosition = Schemas["OutcomeQuery"];

/** Message filters. */
export interface MessageFilter {
  readonly contains?: string;
  readonly from_ms?: number;
  readonly until_ms?: number;
}

const PAGE_SIZE = 50;

/** A message by sequence number, with as much of its payload as the API returns. */
export const messageQuery = (id: string, { node, seq }: RetainedMessage) =>
  queryOptions({
    queryKey: ["messages", id, "one", node, seq],
    queryFn: () =>
      data(api.GET("/api/workflows/{id}/messages/{node}/{seq}", { params: { path: { id, node, seq } } })),
  });

/** A workflow's messages, newest first. Each page continues from one node's cursor. */
export const messagesQuery = (id: string, filter: MessageFilter) =>
  infiniteQueryOptions({
    queryKey: ["messages", id, filter],
    initialPageParam: undefined as { node: string; before: number } | undefined,
    queryFn: ({ pageParam }) => {
      const query = { ...filter, ...pageParam, limit: PAGE_SIZE };
      return data(api.GET("/api/workflows/{id}/messages", { params: { path: { id }, query } }));
    },
    getNextPageParam: (_, pages) => {
      const cursors = new Map<string, number>();
      for (const { node, next } of pages.flatMap((page) => page.parts)) {
        if (next == null) cursors.delete(node);
        else cursors.set(node, next);
      }
      const [first] = cursors;
      return first && { node: first[0], before: first[1] };
    },
    refetchOnWindowFocus: false,
  });

/** What became of messages. It is refreshed for as long as that can change. */
export const outcomesQuery = (id: string, position: MessagePosition | undefined) =>
  queryOptions({
    queryKey: ["messages", id, "outcomes", position],
    staleTime: 0,
    queryFn: position
      ? () =>
          data(
            api.POST("/api/workflows/{id}/messages/outcomes", {
              params: { ...csrfHeader, path: { id } },
              body: position,
            }),
          )
      : skipToken,
    refetchInterval: ({ state }) => {
      const sinks = state.data?.data.flatMap((message) => message.sinks) ?? [];
      if (sinks.some((sink) => sink.outcome === "pending")) return 1_000;
      return sinks.length === 0 || sinks.some((sink) => sink.dead_letter != null) ? 5_000 : false;
    },
  });

/** A workflow's latest resend job. */
export const resendQuery = (id: string) =>
  queryOptions({
    queryKey: ["resend", id],
    queryFn: () => data(api.GET("/api/workflows/{id}/resend-job", { params: { path: { id } } })),
    refetchInterval: ({ state }) => (state.data?.job?.state === "running" ? 1_000 : 10_000),
  });

/** Starts a resend job. Repeating a request does not start another. */
export function startResend(id: string, body: Schemas["ResendJobRequest"]): Promise<Schemas["ResendStatus"]> {
  return data(api.POST("/api/workflows/{id}/resend-job", { params: { ...csrfHeader, path: { id } }, body }));
}

export function cancelResend(id: string): Promise<Schemas["ResendStatus"]> {
  return data(api.POST("/api/workflows/{id}/resend-job/cancel", { params: { ...csrfHeader, path: { id } } }));
}

/** Sends a test message to a push source through the node. */
export function publish(id: string, body: Schemas["TestMessage"]): Promise<Schemas["Published"]> {
  return data(api.POST("/api/sources/{id}/publish", { params: { ...csrfHeader, path: { id } }, body }));
}
