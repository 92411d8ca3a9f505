import { queryOptions } from "@tanstack/react-query";
import { isObject, member, parseExact, printExact, type JsonObject } from "../format/exact";
import { api, rawBody, data, csrfHeader, versioned, type Schemas } from "./client";
import { NO_ORDERS, orderParameters } from "./previews";
import { asProblem } from "./problem";
import { parseWorkflow } from "./workflows";

/** A draft's metadata, without its content. */
export type DraftSummary = Schemas["DraftNote"];

/** A workflow draft as stored on the server. */
export interface StoredDraft {
  /** The version that the draft is based on; `undefined` for a new workflow. */
  readonly base: number | undefined;
  readonly document: JsonObject;
  readonly changedMs: number;
}

const pathParams = (id: string) => ({ path: { id } });

/** Parses a draft without rounding numbers. */
export function readDraft(text: string): StoredDraft {
  const parsed = parseExact(text);
  const document = member(parsed, "document");
  const base = member(parsed, "base_version");
  return {
    base: base == null ? undefined : Number(base),
    document: isObject(document) ? document : {},
    changedMs: Number(member(parsed, "changed_ms")),
  };
}

/** Serializes a draft without changing its numbers. */
export const writeDraft = ({ base, document, changedMs }: StoredDraft): string =>
  printExact({ ...(base === undefined ? {} : { base_version: base }), document, changed_ms: changedMs });

/** The current user's draft of a workflow, or `null` if there is none. */
export const draftQuery = (id: string) =>
  queryOptions({
    queryKey: ["draft", id],
    // The editor's state is newer than the stored draft.
    staleTime: 0,
    gcTime: 0,
    refetchOnWindowFocus: false,
    queryFn: async (): Promise<StoredDraft | null> => {
      try {
        const request = api.GET("/api/workflows/{id}/draft", { params: pathParams(id), parseAs: "text" });
        return readDraft(await data<string>(request));
      } catch (error) {
        if (asProblem(error).isMissing) return null;
        throw error;
      }
    },
  });

/** Browsers let a request outlive its page only if it has at most 64 KiB. */
const KEEPALIVE_BYTES_MAX = 60_000;

const draftBody = (base: number | undefined, document: JsonObject) =>
  printExact({ ...(base === undefined ? {} : { base_version: base }), document });

/** Saves a draft. With `isLeaving`, the request continues after the page is closed. */
export async function saveDraft(
  id: string,
  base: number | undefined,
  document: JsonObject,
  isLeaving: boolean,
): Promise<void> {
  const body = draftBody(base, document);
  await data(
    api.PUT("/api/workflows/{id}/draft", {
      // A secret that the user has cleared must not come back.
      params: { ...csrfHeader, ...pathParams(id), query: { exact: true } },
      ...rawBody(body),
      keepalive: isLeaving && new Blob([body]).size <= KEEPALIVE_BYTES_MAX,
    }),
  );
}

/** Returns the errors and warnings of a draft's document, which is given as text. */
export const validateDraft = (id: string, document: string) =>
  data(
    api.POST("/api/workflows/{id}/draft/validate", {
      params: { ...csrfHeader, ...pathParams(id) },
      ...rawBody(`{"document":${document}}`),
    }),
  );

/** Publishes a draft with its sources and sinks. Fails with 412 if `base` is not the latest version. */
export async function publishDraft(
  id: string,
  base: number | undefined,
  document: JsonObject,
  message: string,
  orders = NO_ORDERS,
) {
  const request = api.POST("/api/workflows/{id}/draft/publish", {
    params: {
      ...csrfHeader,
      ...pathParams(id),
      query: {
        ...(message === "" ? {} : { message }),
        ...orderParameters(orders),
      },
    },
    ...rawBody(draftBody(base, document)),
    parseAs: "text",
  });
  const published = await versioned<string>(request);
  return parseWorkflow(published.document, published.etag);
}

export const deleteDraft = (id: string) =>
  data(api.DELETE("/api/workflows/{id}/draft", { params: { ...csrfHeader, ...pathParams(id) } }));

/** Other users' drafts of a workflow. */
export const otherDraftsQuery = (id: string) =>
  queryOptions({
    queryKey: ["draft", id, "others"],
    refetchInterval: 15_000,
    queryFn: async () => (await data(api.GET("/api/workflows/{id}/drafts", { params: pathParams(id) }))).data,
  });

/** The current user's drafts, most recent first. */
export const draftsQuery = queryOptions({
  queryKey: ["drafts"],
  queryFn: async () => (await data(api.GET("/api/drafts"))).data,
});
