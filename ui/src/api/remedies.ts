// The actions that end a workflow's failures.
import { api, csrfHeader, data } from "./client";
import { deadLetterBlocking } from "./sinkControls";

/** The operation ID of each remedy that this version knows. */
export const REMEDY_OPERATIONS = {
  snapshot: "takeSnapshot",
  accept_gap: "acceptGap",
  heal: "healTarget",
  accept_loss: "acceptTargetLoss",
  unblock: "deadLetterBlocking",
} as const;

export type Remedy = keyof typeof REMEDY_OPERATIONS;

export const isKnownRemedy = (name: string): name is Remedy => name in REMEDY_OPERATIONS;

/** A remedy, with the failure that it was offered for. A later failure needs its own decision. */
export interface OfferedRemedy {
  readonly remedy: Remedy;
  readonly sink?: string;
  readonly lossSinceMs?: number | undefined;
  readonly blockingSeq?: number | null | undefined;
}

export async function applyRemedy(id: string, offer: OfferedRemedy): Promise<void> {
  const ofSource = { params: { ...csrfHeader, path: { id } } };
  const sink = offer.sink ?? "";
  const ofLoss = {
    params: { ...csrfHeader, path: { id, sink } },
    body: { since_ms: offer.lossSinceMs ?? null },
  };

  switch (offer.remedy) {
    case "snapshot":
      await data(api.POST("/api/workflows/{id}/snapshot", { ...ofSource, body: { tables: [] } }));
      return;
    case "accept_gap":
      await data(api.POST("/api/workflows/{id}/accept-gap", ofSource));
      return;
    case "heal":
      await data(api.POST("/api/workflows/{id}/sinks/{sink}/heal", ofLoss));
      return;
    case "accept_loss":
      await data(api.POST("/api/workflows/{id}/sinks/{sink}/accept-loss", ofLoss));
      return;
    case "unblock":
      await deadLetterBlocking(id, sink, offer.blockingSeq ?? 0);
  }
}
