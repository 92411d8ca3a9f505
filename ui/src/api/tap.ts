import { serverEvents } from "../format/events";
import { api, data, type Schemas } from "./client";

/** An event from a live tap. */
export type TapEvent =
  | { readonly kind: "messages"; readonly messages: readonly Schemas["TappedMessage"][] }
  | { readonly kind: "count"; readonly count: Schemas["TapCount"] }
  | { readonly kind: "end"; readonly reason: string };

/** Streams a live sample of the messages on an edge, until `signal` aborts or the server ends it. */
export async function* tap(
  { workflow, edge, contains }: { workflow: string; edge: string; contains: string | undefined },
  signal: AbortSignal,
): AsyncGenerator<TapEvent> {
  const query = { edge, ...(contains === undefined ? {} : { contains }) };
  const stream = await data<ReadableStream<Uint8Array> | null>(
    api.GET("/api/workflows/{id}/tap", {
      params: { path: { id: workflow }, query },
      parseAs: "stream",
      signal,
    }),
  );
  if (!stream) return;
  for await (const { name, data: json } of serverEvents(stream)) {
    // Payloads are strings here, so their numbers are never parsed.
    if (name === "messages") yield { kind: name, messages: JSON.parse(json) as Schemas["TappedMessage"][] };
    if (name === "count") yield { kind: name, count: JSON.parse(json) as Schemas["TapCount"] };
    if (name === "end") yield { kind: name, ...(JSON.parse(json) as { reason: string }) };
  }
}
