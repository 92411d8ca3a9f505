import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { isObject, parseExact, printExact, without, type JsonObject } from "../format/exact";
import { withTheirTags } from "../format/tags";
import { api, asWritten, data, own, versioned, type Schemas } from "./client";
import type { ListQuery } from "./lists";
import { asProblem } from "./problem";

/** Which end of workflows. */
export type Side = "sources" | "sinks";
export type Connection = Schemas["ConnectionView"];
export type Connector = Schemas["Connector"];
export type Probe = Schemas["Probe"];

/** What is asked for at either end; the operations are the same. */
const PATHS = {
  sources: {
    all: "/api/sources",
    one: "/api/sources/{id}",
    users: "/api/sources/{id}/workflows",
    test: "/api/sources/test",
    saved: "/api/sources/{id}/test",
  },
  sinks: {
    all: "/api/sinks",
    one: "/api/sinks/{id}",
    users: "/api/sinks/{id}/workflows",
    test: "/api/sinks/test",
    saved: "/api/sinks/{id}/test",
  },
} as const;

/** The operations of either end, as `capabilities` names them. */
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

/** A source or sink as it was read, with the version that a change is based on. */
export interface HeldConnection {
  readonly document: JsonObject;
  readonly etag: string;
  readonly changedAt: string;
}

const ADDED = ["etag", "created_at", "changed_at"];

function held(text: string, etag: string): HeldConnection {
  const exact = parseExact(text);
  const whole = isObject(exact) ? exact : {};
  const changedAt = typeof whole["changed_at"] === "string" ? whole["changed_at"] : "";
  return { document: without(whole, ADDED), etag, changedAt };
}

export const connectorsQuery = queryOptions({
  queryKey: ["connectors"],
  staleTime: Infinity,
  queryFn: async () => (await data(api.GET("/api/connectors"))).data,
});

/** One type of source or sink: all of them take as much as the rest of a page. */
export const connectorQuery = (direction: "source" | "sink", type: string) =>
  queryOptions({
    queryKey: ["connector", direction, type],
    staleTime: Infinity,
    queryFn: () =>
      data(api.GET("/api/connectors/{direction}/{type}", { params: { path: { direction, type } } })),
  });

/** The whole document of what a list shows; its type names only what each has. */
export const documentOf = (row: Connection) => row as unknown as JsonObject;

export const connectionsQuery = (side: Side, query: ListQuery) =>
  queryOptions({
    queryKey: [side, "page", query],
    placeholderData: keepPreviousData,
    queryFn: () => data(api.GET(PATHS[side].all, { params: { query } })),
  });

export async function readConnection(side: Side, id: string): Promise<HeldConnection> {
  const asked = api.GET(PATHS[side].one, { params: { path: { id } }, parseAs: "text" });
  const { document, etag } = await versioned<string>(asked);
  return held(document, etag);
}

export const connectionQuery = (side: Side, id: string) =>
  queryOptions({ queryKey: [side, "one", id], queryFn: () => readConnection(side, id) });

/** Where the node takes what is pushed to a source. */
export const addressQuery = (id: string) =>
  queryOptions({
    queryKey: ["sources", "one", id, "address"],
    queryFn: () => data(api.GET("/api/sources/{id}/address", { params: { path: { id } } })),
    staleTime: 60_000,
  });

/** The ids of the workflows that use a source or sink. */
export const usersOf = async (side: Side, id: string) =>
  (await data(api.GET(PATHS[side].users, { params: { path: { id } } }))).workflows;

export const usersQuery = (side: Side, id: string) =>
  queryOptions({ queryKey: [side, "one", id, "workflows"], queryFn: () => usersOf(side, id) });

const matching = (etag: string) => ({ header: { ...own.header, "If-Match": etag } });

/** A document as text, without spaces at the ends of its name. */
function written(document: JsonObject) {
  const name = document["name"];
  return asWritten(printExact(typeof name === "string" ? { ...document, name: name.trim() } : document));
}

export const createConnection = (side: Side, document: JsonObject) =>
  data(api.POST(PATHS[side].all, { params: own, ...written(document) }));

/** Names that are tried for a source or sink before somebody is asked. */
const NAMES_MAX = 20;

/** Makes a source or sink under the first of `orders`, `orders-2`, … that is free. */
export async function createNamed(side: Side, document: JsonObject, wanted: string) {
  for (let at = 1; ; at += 1) {
    const id = at === 1 ? wanted : `${wanted}-${at}`;
    try {
      return await createConnection(side, { id, ...document });
    } catch (error) {
      if (asProblem(error).status !== 409 || at === NAMES_MAX) throw error;
    }
  }
}

/** Saves a change on top of the version that it is based on; refused with 412 if there is a later one. */
export const updateConnection = (side: Side, id: string, document: JsonObject, etag: string) =>
  data(
    api.PUT(PATHS[side].one, {
      params: { path: { id }, ...matching(etag) },
      ...written(document),
    }),
  );

/** Saves an edit. It goes on top of other tags that were given since it began; any other change is a conflict. */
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
    const joined = withTheirTags(edit.base, edit.value, theirs.document);
    if (!joined) throw error;
    return updateConnection(side, id, joined, theirs.etag);
  }
}

export const deleteConnection = (side: Side, id: string, etag: string) =>
  data(api.DELETE(PATHS[side].one, { params: { path: { id }, ...matching(etag) } }));

/** Tries what stands in the form; secrets that are not typed anew are those that are kept. */
export const testConnection = (side: Side, document: JsonObject) =>
  data(api.POST(PATHS[side].test, { params: own, ...asWritten(printExact(document)) }));

/** Tests a source or sink as it is saved. */
export const testSaved = (side: Side, id: string) =>
  data(api.POST(PATHS[side].saved, { params: { path: { id }, ...own } }));
