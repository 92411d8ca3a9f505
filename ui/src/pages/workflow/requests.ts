// Requests to a push source: addresses, example commands and test messages.
import type { Schemas } from "../../api/client";
import { publish } from "../../api/messages";
import { Problem, type ProblemBody } from "../../api/problem";
import { member, scalar, type JsonObject } from "../../format/exact";
import type { EntryPoint } from "./entry-point";

type Address = Schemas["SourceAddress"];

/** The page's location. */
interface PageLocation {
  readonly protocol: string;
  readonly hostname: string;
  readonly origin: string;
}

/** The host and port of a source that has its own listener. */
export function listenerAddress({ host, port }: Address, location: PageLocation): string | undefined {
  return port == null ? undefined : `${host ?? location.hostname}:${port}`;
}

/** The URL origin of a webhook or GraphQL source. */
export function originOf(address: Address, location: PageLocation): string {
  const listener = listenerAddress(address, location);
  return listener === undefined ? location.origin : `${location.protocol}//${listener}`;
}

/**
 * Whether the message must be sent through the node. Browsers cannot use gRPC or other origins, and can sign
 * only in a secure context.
 */
function needsNode(entry: EntryPoint, { port }: Address): boolean {
  const signs = entry.requiresSecret && entry.type === "webhook";
  return entry.type === "grpc" || port != null || (signs && !window.isSecureContext);
}

/** An example body for the source, with the fields that its sinks need as a key. */
export function sampleBody(entry: EntryPoint, keyFields: readonly string[] = []): string {
  if (entry.type === "graphql") return '{"query": "mutation { test }", "variables": {"test": true}}';
  const keys = keyFields.map((field) => `${JSON.stringify(field)}: 0, `).join("");
  return `{${keys}"test": true, "note": "hello"}`;
}

/** The fields of a sink's `primary_key`. */
export function keyFieldsOf(sink: JsonObject): string[] {
  const fields = member(member(sink, "config"), "primary_key");
  return Array.isArray(fields) ? fields.map(scalar) : [];
}

const quoted = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;

/** The equivalent curl command. Secrets appear only as variable names. */
export function curlLine(entry: EntryPoint, origin: string, body: string): string {
  const parts = [
    ...(entry.requiresSecret && entry.type === "webhook"
      ? [
          `BODY=${quoted(body)}; SIGNATURE=$(printf %s "$BODY" | openssl dgst -sha256 -hmac "$SECRET" -r | cut -d' ' -f1);`,
        ]
      : []),
    `curl -X POST ${quoted(origin + entry.path)}`,
    "-H 'Content-Type: application/json'",
  ];
  if (entry.requiresSecret && entry.type === "webhook") {
    parts.push('-H "X-Hub-Signature-256: sha256=$SIGNATURE" -d "$BODY"');
  } else {
    if (entry.requiresSecret) parts.push('-H "X-API-Key: $SECRET"');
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
    ...(entry.requiresSecret ? ['-H "x-api-key: $SECRET"'] : []),
    `-d ${quoted(request)}`,
    quoted(address),
    "hermod.source.grpc.v1.SourceService/Publish",
  ].join(" ");
}

async function signature(secret: string, body: string): Promise<string> {
  const bytes = new TextEncoder();
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const key = await crypto.subtle.importKey("raw", bytes.encode(secret), algorithm, false, ["sign"]);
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
    const credentials = entry.type === "webhook" ? { secret } : { api_key: secret };
    return (await publish(entry.source, { payload: body, ...credentials })).id;
  }
  const headers = new Headers({ "Content-Type": "application/json" });
  const generatedId = `test-${Date.now()}-${Math.random().toString(36).slice(2, 8)}`;
  headers.set(entry.idHeader, generatedId);
  if (entry.requiresSecret && entry.type === "webhook") {
    headers.set("X-Hub-Signature-256", `sha256=${await signature(secret, body)}`);
  } else if (entry.requiresSecret) headers.set("X-API-Key", secret);
  let response: Response;
  try {
    response = await fetch(entry.path, { method: "POST", headers, body, credentials: "omit" });
  } catch {
    throw Problem.unreachable();
  }
  const json = (await response.json().catch(() => ({}))) as unknown;
  if (!response.ok) throw new Problem(response.status, parseErrorBody(json));
  return acceptedId(json) ?? generatedId;
}

interface GraphqlError {
  errors?: { message?: string; extensions?: { code?: string; hint?: string } }[];
}

/** Parses an error response: a problem document or a GraphQL error. */
function parseErrorBody(json: unknown): Partial<ProblemBody> {
  const [first] = (json as GraphqlError).errors ?? [];
  if (first?.message === undefined) return json as Partial<ProblemBody>;
  const { code = "", hint = "" } = first.extensions ?? {};
  return { detail: first.message, code, hint };
}

function acceptedId(json: unknown): string | undefined {
  const { id, data } = json as { id?: unknown; data?: { id?: unknown } };
  const accepted = id ?? data?.id;
  return typeof accepted === "string" ? accepted : undefined;
}

/** The message that the source creates from a body sent by `sendTest`. */
export function messageOf(entry: EntryPoint, id: string, body: string): Schemas["MessageView"] {
  const metadata = entry.type === "grpc" ? {} : { content_type: "application/json" };
  return { id, operation: "event", table: entry.name, payload: body, metadata };
}
