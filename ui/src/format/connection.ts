import { unitText } from "../text/units";
import { member, scalar, type Json } from "./exact";
import { idOf } from "./id";

/** Where the node takes what is pushed. */
export const PREFIXES = { webhook: "/api/webhooks/", graphql: "/api/graphql/" } as const;

/** A path of such a source in its one spelling: people paste it with slashes, and with what the node puts before it. */
export function pathName(path: string, type: string): string {
  const bare = path.replaceAll(/^\/+|\/+$/g, "");
  const prefix = type === "webhook" || type === "graphql" ? PREFIXES[type].slice(1) : "";
  return bare.startsWith(prefix) ? bare.slice(prefix.length) : bare;
}

/** Where a database is: `host:port/name`, as far as it is said. What stands in a connection string is a secret. */
function databaseOf(said: (name: string) => string): string {
  const port = said("port");
  const server = said("host") + (port === "" || port === "5432" ? "" : `:${port}`);
  return [server, said("dbname")].filter(Boolean).join("/");
}

/** Where a source or sink reads or writes, on one line; empty where nothing tells it from others of its kind. */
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
    // A generator without a rate makes as many as are taken.
    (Number(rate) > 0 ? unitText.eachSecond(rate) : "")
  );
}

/** The id of a source or sink to which nobody has given one: its name, else its kind and its table or path. */
export function newIdOf(connection: Json): string {
  const said = (name: string) => scalar(member(connection, name));
  const config = member(connection, "config");
  const type = said("type");
  const place = scalar(member(config, "table")) || pathName(scalar(member(config, "path")), type);
  return idOf(said("name")) || idOf(place === "" ? type : `${type}-${place}`);
}

/** What the node makes up for an id; nobody knows anything by it. */
const MADE_UP = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** How a source or sink is called in a list, and what else tells people which one it is. */
export function namesOf(connection: Json): { readonly title: string; readonly more: string } {
  const id = scalar(member(connection, "id"));
  const isTold = !MADE_UP.test(id);
  const title = scalar(member(connection, "name")) || (isTold ? id : lineOf(connection));
  const others = [isTold ? id : "", whereOf(connection)];
  return { title, more: others.filter((each) => each !== "" && each !== title).join(" · ") };
}

/** A source or sink in one line: the name that it was given, else where it reads or writes, else its id. */
export function lineOf(connection: Json | undefined): string {
  const said = (name: string) => scalar(member(connection, name));
  return said("name") || whereOf(connection) || said("id");
}
