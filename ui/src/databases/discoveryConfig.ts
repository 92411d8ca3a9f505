import type { Side } from "../api/connections";
import { member, scalar, without, type Json, type JsonObject } from "../format/exact";
import { withMember } from "../forms/schema";
import type { NamingRules } from "./tableSelection";
import type { TableName, Origin } from "./names";

/** Keys that can hold a database's address. */
const ADDRESS_KEYS = ["connection_string", "host", "path", "uri", "url"];

/** Keys that select data instead of identifying the server. */
const DATA_KEYS = ["tables", "table", "columns", "mapping"];

/** A table list that every source type accepts. Nothing is read from it. */
const PLACEHOLDER_TABLES = ["any.*"];

/** Whether a connection has a server address. A stored secret or a named connection counts. */
export function hasAddress(document: Json): boolean {
  if (scalar(member(document, "connection")) !== "") return true;
  const config = member(document, "config");
  return ADDRESS_KEYS.some((name) => scalar(member(config, name)).trim() !== "");
}

/** The document used for discovery: connection settings only, without fields that may be incomplete. */
export function discoveryConfigOf(side: Side, document: JsonObject): JsonObject {
  const config = without((member(document, "config") ?? {}) as JsonObject, DATA_KEYS);
  return withMember(
    withMember(document, "name", undefined),
    "config",
    side === "sources" ? { ...config, tables: PLACEHOLDER_TABLES } : config,
  );
}

/** The origin that messages from a source table carry. MySQL has databases instead of schemas. */
export function originOf(source: Json, { schema, table = "" }: TableName): Origin {
  const { quote, defaultSchema = "" } = namingRulesOf("sources", source);
  if (quote === "`") return { database: schema ?? defaultSchema, schema: "", table };
  const database = scalar(member(member(source, "config"), "dbname"));
  return { database, schema: schema ?? defaultSchema, table };
}

/** The table naming rules for a connection. */
export function namingRulesOf(side: Side, document: Json): NamingRules {
  const isMysql = scalar(member(document, "type")).startsWith("mysql");
  const database = scalar(member(member(document, "config"), "dbname"));
  return {
    quote: isMysql && side === "sources" ? "`" : '"',
    defaultSchema: isMysql ? database || undefined : "public",
  };
}
