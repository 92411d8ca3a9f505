import { pathName, PREFIXES } from "../../format/connection";
import { member, scalar, type JsonObject } from "../../format/exact";

/** The endpoint of a push source. */
export interface EntryPoint {
  /** The source's ID. */
  readonly source: string;
  readonly type: "webhook" | "graphql" | "grpc";
  /** The configured path, without leading or trailing slashes. */
  readonly name: string;
  /** The request path. */
  readonly path: string;
  readonly idHeader: string;
  /** Whether requests must be authenticated with a secret. */
  readonly requiresSecret: boolean;
}

/** The default path of a gRPC source. */
const GRPC_DEFAULT = "grpc/default";

/** Reads the endpoint from a source's document; `undefined` if it is not a push source. */
export function entryPoint(source: JsonObject): EntryPoint | undefined {
  const type = scalar(member(source, "type"));
  if (type !== "webhook" && type !== "graphql" && type !== "grpc") return undefined;
  const config = member(source, "config");
  const name = pathName(scalar(member(config, "path")), type) || (type === "grpc" ? GRPC_DEFAULT : "");
  const secret = member(config, type === "webhook" ? "secret" : "api_key");
  return {
    source: scalar(member(source, "id")),
    type,
    name,
    path: (type === "grpc" ? "/" : PREFIXES[type]) + name,
    idHeader: scalar(member(config, "id_header")) || "Idempotency-Key",
    requiresSecret: secret != null && secret !== "",
  };
}
