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
function databaseOf(configValue: (name: string) => string): string {
  const port = configValue("port");
  const server = configValue("host") + (port === "" || port === "5432" ? "" : `:${port}`);
  return [server, configValue("dbname")].filter(Boolean).join("/");
}

/**
 * A one-line description of where a source or sink reads or writes; empty if there is nothing distinctive.
 */
export function locationOf(connection: Json | undefined): string {
  const config = member(connection, "config");
  const configValue = (name: string) => scalar(member(config, name));
  const type = scalar(member(connection, "type"));
  const pattern = configValue("pattern");
  const path = configValue("path");
  const table = configValue("table");
  const database = databaseOf(configValue);
  const rate = configValue("rate");
  return (
    (path && pathName(path, type)) ||
    configValue("filename") ||
    (configValue("local_path") && configValue("local_path") + (pattern && `/${pattern}`)) ||
    configValue("url") ||
    (table && database ? unitText.tableOn(table, database) : table || database) ||
    configValue("schedule") ||
    // A generator without a rate is unthrottled.
    (Number(rate) > 0 ? unitText.perSecond(rate) : "")
  );
}

/** The default ID of a source or sink: its name, or else its type and table or path. */
export function newIdOf(connection: Json): string {
  const fieldValue = (name: string) => scalar(member(connection, name));
  const config = member(connection, "config");
  const type = fieldValue("type");
  const target = scalar(member(config, "table")) || pathName(scalar(member(config, "path")), type);
  return idOf(fieldValue("name")) || idOf(target === "" ? type : `${type}-${target}`);
}

/** Matches server-generated IDs, which mean nothing to users. */
const GENERATED_ID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** The title and subtitle of a source or sink in a list. */
export function namesOf(connection: Json): { readonly title: string; readonly subtitle: string } {
  const id = scalar(member(connection, "id"));
  const isUserDefined = !GENERATED_ID.test(id);
  const title = scalar(member(connection, "name")) || (isUserDefined ? id : connectionLabel(connection));
  const others = [isUserDefined ? id : "", locationOf(connection)];
  return { title, subtitle: others.filter((item) => item !== "" && item !== title).join(" · ") };
}

/** A one-line label for a source or sink: its name, location or ID, in that order. */
export function connectionLabel(connection: Json | undefined): string {
  const fieldValue = (name: string) => scalar(member(connection, name));
  return fieldValue("name") || locationOf(connection) || fieldValue("id");
}
