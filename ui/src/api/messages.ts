import { infiniteQueryOptions, queryOptions } from "@tanstack/react-query";
import { api, data, own, type Schemas } from "./client";

export type KeptMessage = Schemas["KeptMessage"];
export type KeptPage = Schemas["KeptPage"];

/** What messages are narrowed by. */
export interface MessageFilter {
  readonly contains?: string;
  readonly from_ms?: number;
  readonly until_ms?: number;
}

const PAGE = 50;

/** The message of a number, whole as far as anybody is shown one. */
export const messageQuery = (id: string, { node, seq }: KeptMessage) =>
  queryOptions({
    queryKey: ["messages", id, "one", node, seq],
    queryFn: () =>
      data(api.GET("/api/workflows/{id}/messages/{node}/{seq}", { params: { path: { id, node, seq } } })),
  });

/** Messages of a workflow, newest first; each page goes on where one of the nodes was left. */
export const messagesQuery = (id: string, filter: MessageFilter) =>
  infiniteQueryOptions({
    queryKey: ["messages", id, filter],
    initialPageParam: undefined as { node: string; before: number } | undefined,
    queryFn: ({ pageParam }) => {
      const query = { ...filter, ...pageParam, limit: PAGE };
      return data(api.GET("/api/workflows/{id}/messages", { params: { path: { id }, query } }));
    },
    getNextPageParam: (_, pages) => {
      const left = new Map<string, number>();
      for (const { node, next } of pages.flatMap((page) => page.parts)) {
        if (next == null) left.delete(node);
        else left.set(node, next);
      }
      const [first] = left;
      return first && { node: first[0], before: first[1] };
    },
    refetchOnWindowFocus: false,
  });

/** Sends messages of some numbers once more, and says what is left. */
export function sendAgain(id: string, body: Schemas["SendAgain"]): Promise<Schemas["SentAgain"]> {
  const params = { ...own, path: { id } };
  return data(api.POST("/api/workflows/{id}/messages/send-again", { params, body }));
}

/** Has the node hand a message to a source that is pushed to. */
export function publish(id: string, body: Schemas["TestMessage"]): Promise<Schemas["Published"]> {
  return data(api.POST("/api/sources/{id}/publish", { params: { ...own, path: { id } }, body }));
}
