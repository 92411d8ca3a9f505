import type { Connector } from "../../../api/connections";
import type { Schema } from "../../../forms/schema";
import { omit } from "../../../format/omit";

/** Self-explanatory fields. */
const SHORT = ["host", "port", "dbname", "user", "username", "password"];

/** Optional location and credential fields. */
const LONG = ["tables", "filename", "endpoint", "region", "access_key", "secret_key", "credentials_json"];

export type Fields = readonly (readonly [string, Schema])[];

/** Splits a connector's fields for a template form into short, long and rarely needed ones. */
export function templateFields(
  { schema }: Pick<Connector, "schema">,
  more: readonly string[] = [],
  hidden: readonly string[] = [],
) {
  const { properties = {}, required = [] } = schema as Schema;
  const fieldsFor = (names: Iterable<string>): Fields =>
    [...names].flatMap((name) =>
      properties[name] && !hidden.includes(name) ? [[name, properties[name]] as const] : [],
    );
  const first = new Set([...required, ...LONG, ...more].filter((name) => !SHORT.includes(name)));
  const short: Fields = fieldsFor(SHORT).map(([name, property]) => [name, omit(property, "description")]);
  // The table list's full syntax is described on the source's page.
  const long: Fields = fieldsFor(first).map(([name, property]) =>
    name === "tables" ? [name, omit(property, "description")] : [name, property],
  );
  const rest = fieldsFor(Object.keys(properties).filter((name) => !SHORT.includes(name) && !first.has(name)));
  return { short, long, rest, needed: ["host", ...required] };
}
