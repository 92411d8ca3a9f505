import { infiniteQueryOptions, queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, type Schemas } from "./client";

export type RetainedMessage = Schemas["KeptMessage"];
export type RetainedPage = Schemas["KeptPage"];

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

/** Resends a range of messages and returns what remains. */
export function resendMessages(id: string, body: Schemas["SendAgain"]): Promise<Schemas["SentAgain"]> {
  const params = { ...csrfHeader, path: { id } };
  return data(api.POST("/api/workflows/{id}/messages/send-again", { params, body }));
}

/** Sends a test message to a push source through the node. */
export function publish(id: string, body: Schemas["TestMessage"]): Promise<Schemas["Published"]> {
  return data(api.POST("/api/sources/{id}/publish", { params: { ...csrfHeader, path: { id } }, body }));
}
