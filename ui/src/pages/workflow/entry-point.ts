import type { Schemas } from "../../api/client";
import { publish } from "../../api/messages";
import { Problem, type ProblemBody } from "../../api/problem";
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
  readonly guarded: boolean;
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
    guarded: secret != null && secret !== "",
  };
}

type Address = Schemas["SourceAddress"];

/** The page's location. */
interface PageLocation {
  readonly protocol: string;
  readonly hostname: string;
  readonly origin: string;
}

/** The host and port of a source that has its own listener. */
export function listenerAddress({ host, port }: Address, here: PageLocation): string | undefined {
  return port == null ? undefined : `${host ?? here.hostname}:${port}`;
}

/** The URL origin of a webhook or GraphQL source. */
export function originOf(address: Address, here: PageLocation): string {
  const apart = listenerAddress(address, here);
  return apart === undefined ? here.origin : `${here.protocol}//${apart}`;
}

/**
 * Whether the message must be sent through the node. Browsers cannot use gRPC or other origins, and can sign
 * only in a secure context.
 */
export function needsNode(entry: EntryPoint, { port }: Address): boolean {
  const signs = entry.guarded && entry.type === "webhook";
  return entry.type === "grpc" || port != null || (signs && !window.isSecureContext);
}

/** An example body for the source. */
export function sampleBody(entry: EntryPoint): string {
  return entry.type === "graphql"
    ? '{"query": "mutation { test }", "variables": {"test": true}}'
    : '{"test": true, "note": "hello"}';
}

const quoted = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;

/** The equivalent curl command. Secrets appear only as variable names. */
export function curlLine(entry: EntryPoint, origin: string, body: string): string {
  const parts = [
    ...(entry.guarded && entry.type === "webhook"
      ? [
          `BODY=${quoted(body)}; SIGNATURE=$(printf %s "$BODY" | openssl dgst -sha256 -hmac "$SECRET" -r | cut -d' ' -f1);`,
        ]
      : []),
    `curl -X POST ${quoted(origin + entry.path)}`,
    "-H 'Content-Type: application/json'",
  ];
  if (entry.guarded && entry.type === "webhook") {
    parts.push('-H "X-Hub-Signature-256: sha256=$SIGNATURE" -d "$BODY"');
  } else {
    if (entry.guarded) parts.push('-H "X-API-Key: $SECRET"');
    parts.push(`-d ${quoted(body)}`);
  }
  return parts.join(" ");
}

/** The equivalent grpcurl command. */
export function grpcurlLine(entry: EntryPoint, address: string, body: string): string {
  const bytes = Array.from(new TextEncoder().encode(body), (byte) => String.fromCodePoint(byte));
  const request = JSON.stringify({ path: entry.path, payload: btoa(bytes.join("")) });
  return [
    "grpcurl -plaintext",
    ...(entry.guarded ? ['-H "x-api-key: $SECRET"'] : []),
    `-d ${quoted(request)}`,
    quoted(address),
    "hermod.source.grpc.v1.SourceService/Publish",
  ].join(" ");
}

async function signature(secret: string, body: string): Promise<string> {
  const bytes = new TextEncoder();
  const use = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", bytes.encode(secret), use, false, ["sign"]);
  const signed = new Uint8Array(await crypto.subtle.sign("HMAC", key, bytes.encode(body)));
  return Array.from(signed, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Sends one message like a real client, and returns its ID. */
export async function sendTest(
  entry: EntryPoint,
  address: Address,
  body: string,
  secret: string,
): Promise<string> {
  if (needsNode(entry, address)) {
    const proof = entry.type === "webhook" ? { secret } : { api_key: secret };
    return (await publish(entry.source, { payload: body, ...proof })).id;
  }
  const headers = new Headers({ "Content-Type": "application/json" });
  const generatedId = `test-${Date.now()}-${Math.random().toString(36).slice(2, 8)}`;
  headers.set(entry.idHeader, generatedId);
  if (entry.guarded && entry.type === "webhook") {
    headers.set("X-Hub-Signature-256", `sha256=${await signature(secret, body)}`);
  } else if (entry.guarded) headers.set("X-API-Key", secret);
  let response: Response;
  try {
    response = await fetch(entry.path, { method: "POST", headers, body, credentials: "omit" });
  } catch {
    throw Problem.unreachable();
  }
  const answer = (await response.json().catch(() => ({}))) as unknown;
  if (!response.ok) throw new Problem(response.status, refused(answer));
  return acceptedId(answer) ?? generatedId;
}

interface GraphqlError {
  errors?: { message?: string; extensions?: { code?: string; hint?: string } }[];
}

/** Parses an error response: a problem document or a GraphQL error. */
function refused(answer: unknown): Partial<ProblemBody> {
  const [first] = (answer as GraphqlError).errors ?? [];
  if (first?.message === undefined) return answer as Partial<ProblemBody>;
  const { code = "", hint = "" } = first.extensions ?? {};
  return { detail: first.message, code, hint };
}

function acceptedId(answer: unknown): string | undefined {
  const { id, data } = answer as { id?: unknown; data?: { id?: unknown } };
  const found = id ?? data?.id;
  return typeof found === "string" ? found : undefined;
}

/** The message that the source creates from a body sent by `sendTest`. */
export function messageOf(entry: EntryPoint, id: string, body: string): Schemas["MessageView"] {
  const metadata = entry.type === "grpc" ? {} : { content_type: "application/json" };
  return { id, operation: "event", table: entry.name, payload: body, metadata };
}
