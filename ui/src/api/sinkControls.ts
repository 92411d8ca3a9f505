import { api, data, csrfHeader } from "./client";

/** A sink control that takes no arguments. */
export type SinkControl = "pause" | "resume" | "try";

/** The operation ID of each control. */
export const SINK_CONTROLS = { pause: "pauseSink", resume: "resumeSink", try: "trySink" } as const;

const path = (id: string, sink: string) => ({ params: { ...csrfHeader, path: { id, sink } } });

/** Pauses, resumes or immediately retries a sink. */
export async function controlSink(control: SinkControl, id: string, sink: string): Promise<void> {
  if (control === "pause") await data(api.POST("/api/workflows/{id}/sinks/{sink}/pause", path(id, sink)));
  else if (control === "resume")
    await data(api.POST("/api/workflows/{id}/sinks/{sink}/resume", path(id, sink)));
  else await data(api.POST("/api/workflows/{id}/sinks/{sink}/try", path(id, sink)));
}

/** Makes a sink skip all messages below a sequence number. */
export const skipBacklog = (id: string, sink: string, until: number) =>
  data(api.POST("/api/workflows/{id}/sinks/{sink}/skip", { ...path(id, sink), body: { until } }));

/** Sends the message that blocks a sink to the dead-letter queue. */
export const deadLetterBlocking = (id: string, sink: string, seq: number) =>
  data(api.POST("/api/workflows/{id}/sinks/{sink}/dead-letter", { ...path(id, sink), body: { seq } }));
