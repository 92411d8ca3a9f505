import { unitText } from "../text/units";
import { member, scalar, type Json } from "./exact";
import { idOf } from "./id";

/** URL prefixes of push sources. */
export const PREFIXES = { webhook: "/api/webhooks/", graphql: "/api/graphql/" } as const;

/** Normalizes a push source's path. Users paste it with slashes or with the URL prefix. */
export function pathName(path: string, type: string): string {
  const bare = path.replaceAll(/^\/+|\/+$/g, "");
  const prefix = type === "webhook" || type === "graphql" ? PREFIXES[type].slice(1) : "";
  return bare.startsWith(prefix) ? bare.slice(prefix.length) : bare;
}

/** A database's location as `host:port/name`, as far as it is configured. Connection strings are secret. */
function databaseOf(said: (name: string) => string): string {
  const port = said("port");
  const server = said("host") + (port === "" || port === "5432" ? "" : `:${port}`);
  return [server, said("dbname")].filter(Boolean).join("/");
}

/**
 * A one-line description of where a source or sink reads or writes; empty if there is nothing distinctive.
 */
export function whereOf(connection: Json | undefined): string {
  const config = member(connection, "config");
  const said = (name: string) => scalar(member(config, name));
  const type = scalar(member(connection, "type"));
  const pattern = said("pattern");
  const path = said("path");
  const table = said("table");
  const database = databaseOf(said);
  const rate = said("rate");
  return (
    (path && pathName(path, type)) ||
    said("filename") ||
    (said("local_path") && said("local_path") + (pattern && `/${pattern}`)) ||
    said("url") ||
    (table && database ? unitText.tableOn(table, database) : table || database) ||
    said("schedule") ||
    // A generator without a rate is unthrottled.
    (Number(rate) > 0 ? unitText.eachSecond(rate) : "")
  );
}

/** The default ID of a source or sink: its name, or else its type and table or path. */
export function newIdOf(connection: Json): string {
  const said = (name: string) => scalar(member(connection, name));
  const config = member(connection, "config");
  const type = said("type");
  const place = scalar(member(config, "table")) || pathName(scalar(member(config, "path")), type);
  return idOf(said("name")) || idOf(place === "" ? type : `${type}-${place}`);
}

/** Matches server-generated IDs, which mean nothing to users. */
const MADE_UP = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** The title and subtitle of a source or sink in a list. */
export function namesOf(connection: Json): { readonly title: string; readonly more: string } {
  const id = scalar(member(connection, "id"));
  const isReported = !MADE_UP.test(id);
  const title = scalar(member(connection, "name")) || (isReported ? id : lineOf(connection));
  const others = [isReported ? id : "", whereOf(connection)];
  return { title, more: others.filter((each) => each !== "" && each !== title).join(" · ") };
}

/** A one-line label for a source or sink: its name, location or ID, in that order. */
export function lineOf(connection: Json | undefined): string {
  const said = (name: string) => scalar(member(connection, name));
  return said("name") || whereOf(connection) || said("id");
}
