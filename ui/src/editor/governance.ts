import { withMember } from "../forms/schema";
import { member, scalar, type JsonObject } from "../format/exact";

const REGISTRY = "registry:";

/** A workflow's schema settings. */
export interface Governance {
  /** `json`, `avro`, `protobuf`, `registry` for a registered schema, or empty. */
  readonly type: string;
  /** The schema text, or the name of a registered schema. */
  readonly schema: string;
  /** The registered schema's version. Empty means the latest. */
  readonly version: string;
  readonly message: string;
  readonly drift: string;
}

/** Reads the schema settings from a workflow document. */
export function governanceOf(document: JsonObject): Governance {
  const [schema, type, message, drift] = ["schema", "schema_type", "schema_message", "schema_drift"].map(
    (name) => scalar(member(document, name)),
  ) as [string, string, string, string];
  if (!schema.startsWith(REGISTRY)) return { type, schema, version: "", message, drift };
  const [, name = "", version = ""] = /^(.*?)(?:@(\d+))?$/.exec(schema.slice(REGISTRY.length)) ?? [];
  return { type: "registry", schema: name, version, message, drift };
}

/** Returns the document with new schema settings. */
export function withGovernance(document: JsonObject, next: Governance): JsonObject {
  const { type, schema, version, message, drift } = next;
  const isRegistered = type === "registry";
  const schemaOptions = type === "" ? {} : { schema_message: message, schema_drift: drift };
  const text = isRegistered ? `${REGISTRY}${schema}${version === "" ? "" : `@${version}`}` : schema;
  const members = Object.entries({
    schema_type: isRegistered ? "" : type,
    schema: type === "" ? "" : text,
    schema_message: "",
    schema_drift: "",
    ...schemaOptions,
  });
  return members.reduce(
    (changed, [name, value]) => withMember(changed, name, value === "" ? undefined : value),
    document,
  );
}
