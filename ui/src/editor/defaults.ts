import type { Connector } from "../api/connections";
import { isObject, member, type JsonObject } from "../format/exact";

/** The settings that are derived from the workflow's id, by connector type. */
const DERIVED: Readonly<Record<string, (workflow: string) => Record<string, string>>> = {
  webhook: (workflow) => ({ path: workflow }),
  graphql: (workflow) => ({ path: workflow }),
  grpc: (workflow) => ({ path: workflow }),
  file: (workflow) => ({ filename: `data/${workflow}.ndjson` }),
  sqlite: (workflow) => ({ path: `data/${workflow}.db` }),
};

/** A connector with this key can point anywhere, so it must not default to a database on localhost. */
const CONNECTION_STRING = "connection_string";

/** A working default configuration, or `undefined` if user input is required. */
export function workingConfig({ type, schema }: Connector, workflow: string): JsonObject | undefined {
  const required = isObject(schema) && Array.isArray(schema["required"]) ? schema["required"] : [];
  if (isObject(schema) && member(schema["properties"], CONNECTION_STRING) !== undefined) return undefined;
  const config = DERIVED[type]?.(workflow) ?? {};
  return required.every((name) => typeof name === "string" && name in config) ? config : undefined;
}

/**
 * The configuration with its derived settings updated for another workflow ID; `undefined` if it has none or
 * the user changed them.
 */
export function renamedConfig(
  type: string,
  config: JsonObject,
  from: string,
  to: string,
): JsonObject | undefined {
  const derive = DERIVED[type];
  if (!derive || Object.entries(derive(from)).some(([name, value]) => config[name] !== value))
    return undefined;
  return { ...config, ...derive(to) };
}
