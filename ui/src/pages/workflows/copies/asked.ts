import type { Connector } from "../../../api/connections";
import type { Schema } from "../../../forms/schema";
import { omit } from "../../../format/omit";

/** Fields whose names say all. */
const SHORT = ["host", "port", "dbname", "user", "username", "password"];

/** Fields that say where something is and who may use it, where a connector can do without. */
const LONG = ["tables", "filename", "endpoint", "region", "access_key", "secret_key", "credentials_json"];

export type Fields = readonly (readonly [string, Schema])[];

/** The fields of a connector as a template asks for them: short ones, long ones, and the rest, which few need. */
export function askedFor({ schema }: Pick<Connector, "schema">, more: readonly string[] = []) {
  const { properties = {}, required = [] } = schema as Schema;
  const of = (names: Iterable<string>): Fields =>
    [...names].flatMap((name) => (properties[name] ? [[name, properties[name]] as const] : []));
  const first = new Set([...required, ...LONG, ...more].filter((name) => !SHORT.includes(name)));
  const short: Fields = of(SHORT).map(([name, each]) => [name, omit(each, "description")]);
  // What can stand in a list of tables beside their names is told on the source's page.
  const long: Fields = of(first).map(([name, each]) =>
    name === "tables" ? [name, omit(each, "description")] : [name, each],
  );
  const rest = of(Object.keys(properties).filter((name) => !SHORT.includes(name) && !first.has(name)));
  return { short, long, rest, needed: ["host", ...required] };
}
