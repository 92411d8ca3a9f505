import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { isObject, parseExact, printExact, without, type JsonObject } from "../format/exact";
import { withTheirTags } from "../format/tags";
import { api, rawBody, data, csrfHeader, versioned, type Schemas } from "./client";
import type { ListQuery } from "./lists";
import { asProblem } from "./problem";

/** Whether a connection is a source or a sink. */
export type Side = "sources" | "sinks";
export type Connection = Schemas["ConnectionView"];
export type Connector = Schemas["Connector"];
export type Probe = Schemas["Probe"];

/** API paths for sources and sinks, which support the same operations. */
const PATHS = {
  sources: {
    all: "/api/sources",
    one: "/api/sources/{id}",
    usedBy: "/api/sources/{id}/workflows",
    test: "/api/sources/test",
    testSaved: "/api/sources/{id}/test",
  },
  sinks: {
    all: "/api/sinks",
    one: "/api/sinks/{id}",
    usedBy: "/api/sinks/{id}/workflows",
    test: "/api/sinks/test",
    testSaved: "/api/sinks/{id}/test",
  },
} as const;

/** Operation IDs for each side, as listed in `capabilities`. */
export const OPERATIONS = {
  sources: {
    create: "createSource",
    update: "updateSource",
    delete: "deleteSource",
    test: "testSource",
    testSaved: "testSavedSource",
  },
  sinks: {
    create: "createSink",
    update: "updateSink",
    delete: "deleteSink",
    test: "testSink",
    testSaved: "testSavedSink",
  },
} as const;

/** A loaded source or sink, with the ETag that updates are based on. */
export interface LoadedConnection {
  readonly document: JsonObject;
  readonly etag: string;
  readonly changedAt: string;
}

const SERVER_FIELDS = ["etag", "created_at", "changed_at"];

function parseConnection(text: string, etag: string): LoadedConnection {
  const exact = parseExact(text);
  const fields = isObject(exact) ? exact : {};
  const changedAt = typeof fields["changed_at"] === "string" ? fields["changed_at"] : "";
  return { document: without(fields, SERVER_FIELDS), etag, changedAt };
}

export const connectorsQuery = queryOptions({
  queryKey: ["connectors"],
  staleTime: Infinity,
  queryFn: async () => (await data(api.GET("/api/connectors"))).data,
});

/** All connectors, with only their required and secret options. It is a small fraction of the full list. */
export const briefConnectorsQuery = queryOptions({
  queryKey: ["connectors", "brief"],
  staleTime: Infinity,
  queryFn: async () => (await data(api.GET("/api/connectors", { params: { query: { brief: true } } }))).data,
});

/** Loads a single connector, because the full list is as large as the rest of a page. */
export const connectorQuery = (direction: "source" | "sink", type: string) =>
  queryOptions({
    queryKey: ["connector", direction, type],
    staleTime: Infinity,
    queryFn: () =>
      data(api.GET("/api/connectors/{direction}/{type}", { params: { path: { direction, type } } })),
  });

/** A list row as a full document. Its type declares only the common fields. */
export const documentOf = (row: Connection) => row as unknown as JsonObject;

export const connectionsQuery = (side: Side, query: ListQuery) =>
  queryOptions({
    queryKey: [side, "page", query],
    placeholderData: keepPreviousData,
    queryFn: () => data(api.GET(PATHS[side].all, { params: { query } })),
  });

export async function readConnection(side: Side, id: string): Promise<LoadedConnection> {
  const request = api.GET(PATHS[side].one, { params: { path: { id } }, parseAs: "text" });
  const { document, etag } = await versioned<string>(request);
  return parseConnection(document, etag);
}

export const connectionQuery = (side: Side, id: string) =>
  queryOptions({ queryKey: [side, "one", id], queryFn: () => readConnection(side, id) });

/** The address at which a push source receives messages. */
export const addressQuery = (id: string) =>
  queryOptions({
    queryKey: ["sources", "one", id, "address"],
    queryFn: () => data(api.GET("/api/sources/{id}/address", { params: { path: { id } } })),
    staleTime: 60_000,
  });

/** The IDs of the workflows that use a source or sink. */
export const workflowsUsing = async (side: Side, id: string) =>
  (await data(api.GET(PATHS[side].usedBy, { params: { path: { id } } }))).workflows;

export const usedByQuery = (side: Side, id: string) =>
  queryOptions({ queryKey: [side, "one", id, "workflows"], queryFn: () => workflowsUsing(side, id) });

const ifMatch = (etag: string) => ({ header: { ...csrfHeader.header, "If-Match": etag } });

/** Serializes a document with its name trimmed. */
function requestBody(document: JsonObject) {
  const name = document["name"];
  return rawBody(printExact(typeof name === "string" ? { ...document, name: name.trim() } : document));
}

export const createConnection = (side: Side, document: JsonObject) =>
  data(api.POST(PATHS[side].all, { params: csrfHeader, ...requestBody(document) }));

/** Maximum number of IDs to try before asking the user. */
const ID_ATTEMPTS_MAX = 20;

/** Creates a source or sink under the first free ID of `orders`, `orders-2`, … */
export async function createWithFreeId(side: Side, document: JsonObject, preferredId: string) {
  for (let attempt = 1; ; attempt += 1) {
    const id = attempt === 1 ? preferredId : `${preferredId}-${attempt}`;
    try {
      return await createConnection(side, { id, ...document });
    } catch (error) {
      if (asProblem(error).status !== 409 || attempt === ID_ATTEMPTS_MAX) throw error;
    }
  }
}

/** Updates a source or sink. Fails with 412 if a newer version exists. */
export const updateConnection = (side: Side, id: string, document: JsonObject, etag: string) =>
  data(
    api.PUT(PATHS[side].one, {
      params: { path: { id }, ...ifMatch(etag) },
      ...requestBody(document),
    }),
  );

/** Returns the plan of a source's edit if the user must confirm it. */
export async function planToConfirm(id: string, document: JsonObject) {
  const request = api.POST("/api/sources/{id}/plan", {
    params: { path: { id }, ...csrfHeader },
    ...requestBody(document),
  });
  try {
    const plan = await data(request);
    return plan.refusal || plan.effects.length > 0 || !plan.checked ? plan : undefined;
  } catch (error) {
    // During an upgrade, the node may be of a release without this route.
    if (asProblem(error).isMissing) return undefined;
    throw error;
  }
}

/** Saves an edit. Concurrent tag changes are merged; any other concurrent change is a conflict. */
export async function saveEdit(
  side: Side,
  id: string,
  edit: { value: JsonObject; base: JsonObject; etag: string },
) {
  try {
    return await updateConnection(side, id, edit.value, edit.etag);
  } catch (error) {
    if (!asProblem(error).isConflict) throw error;
    const theirs = await readConnection(side, id);
    const merged = withTheirTags(edit.base, edit.value, theirs.document);
    if (!merged) throw error;
    return updateConnection(side, id, merged, theirs.etag);
  }
}

export const deleteConnection = (side: Side, id: string, etag: string) =>
  data(api.DELETE(PATHS[side].one, { params: { path: { id }, ...ifMatch(etag) } }));

/** The request for a test or discovery. A document's `draft` names the draft that holds its secrets. */
export function probeRequest({ draft, ...document }: JsonObject) {
  return { query: typeof draft === "string" ? { draft } : {}, body: rawBody(printExact(document)) };
}

/** Tests the form's configuration. Secrets that were not retyped use their stored values. */
export function testConnection(side: Side, document: JsonObject) {
  const { query, body } = probeRequest(document);
  return data(api.POST(PATHS[side].test, { params: { ...csrfHeader, query }, ...body }));
}

/** Tests the saved configuration of a source or sink. */
export const testSaved = (side: Side, id: string) =>
  data(api.POST(PATHS[side].testSaved, { params: { path: { id }, ...csrfHeader } }));
