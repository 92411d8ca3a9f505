import type { JsonObject } from "../format/exact";
import type { Schema } from "./schema";

/** The parts of an address and its login. Their labels need no description. */
export const ADDRESS_PARTS = ["host", "port", "dbname", "user", "username", "password"];

/** The options that come first, required or not: where to connect, and as whom. */
const LOCATION = [
  "driver",
  "url",
  "addr",
  "brokers",
  "account",
  "container",
  "bucket",
  "region",
  ...ADDRESS_PARTS,
  "access_key",
  "secret_key",
  "credentials_json",
];

/** The other optional settings that most users of a connector need, by `direction.type`. */
const COMMON: Readonly<Record<string, readonly string[]>> = {
  "sink.clickhouse": ["database", "table"],
  "sink.http": ["method", "headers"],
  "sink.kafka": ["auth"],
  "sink.mongodb": ["collection"],
  "sink.mysql": ["table", "mapping"],
  "sink.postgres": ["table", "columns"],
  "sink.s3": ["endpoint", "key_prefix", "format"],
  "sink.sqlite": ["table", "mapping"],
  "sink.yugabyte": ["table", "mapping"],
  "source.cron": ["timezone"],
  "source.file": ["format"],
  "source.generator": ["rate", "count"],
  "source.graphql": ["api_key"],
  "source.grpc": ["path", "api_key"],
  "source.http": ["poll_interval_ms"],
  "source.kafka": ["topics", "auth"],
  "source.mongodb": ["collections"],
  "source.mysql_cdc": ["tables"],
  "source.s3": ["endpoint", "key_prefix"],
  "source.sql_query": ["incremental_column"],
  "source.webhook": ["secret"],
};

/** The option that gives a configuration's whole address, in place of its parts. */
export const wholeAddressKey = (config: JsonObject) =>
  ["connection_string", "uri", "path"].find((key) => config[key] !== undefined);

/** The options that a connector's form shows at first, in order. `connector` is `direction.type`. */
export function essentialKeys(
  connector: string,
  { properties = {}, required = [] }: Schema,
  wholeAddress: string | undefined,
): string[] {
  const location = LOCATION.filter((key) => !properties[key]?.["x-advanced"]);
  const first = wholeAddress === undefined ? location : ["driver", wholeAddress];
  return [...new Set([...first, ...required, ...(COMMON[connector] ?? [])])].filter(
    (key) => key in properties,
  );
}
