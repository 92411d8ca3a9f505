// What the server says that an action will do.
import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { api, csrfHeader, data, rawBody, type Schemas } from "./client";
import type { Remedy } from "./remedies";

export type PreviewedAction = Remedy | "resend" | "skip" | "repair" | "delete" | "apply_to_backlog";
export type EditPlan = Schemas["EditPlan"];

/** What a user wants to become of the backlog when a version is saved. */
export interface BacklogOrders {
  readonly appliesToBacklog: boolean;
  /** For each removed sink, the new one that takes over its backlog, or `null` to discard that. */
  readonly successors: Readonly<Record<string, string | null>>;
}

export const NO_ORDERS: BacklogOrders = { appliesToBacklog: false, successors: {} };

/** Returns the query parameters for the orders about removed sinks. */
export function sinkOrderParameters({ successors }: BacklogOrders) {
  const entries = Object.entries(successors);
  const discarded = entries.filter(([, successor]) => successor === null).map(([sink]) => sink);
  const renamed = entries.flatMap(([sink, successor]) =>
    successor === null ? [] : [`${sink}=${successor}`],
  );
  return {
    ...(discarded.length > 0 && { discard_backlog: discarded.join(",") }),
    ...(renamed.length > 0 && { rename_sink: renamed.join(",") }),
  };
}

export const orderParameters = (orders: BacklogOrders) => ({
  ...sinkOrderParameters(orders),
  ...(orders.appliesToBacklog && { apply_to_backlog: true }),
});

export const actionPreviewQuery = (id: string, action: PreviewedAction) =>
  queryOptions({
    queryKey: ["preview", id, action],
    gcTime: 0,
    queryFn: () =>
      data(api.GET("/api/workflows/{id}/preview", { params: { path: { id }, query: { action } } })),
  });

/** What publishing a draft, which is given as text, would do to the backlog. */
export const publishPreviewQuery = (id: string, document: string, orders: BacklogOrders) =>
  queryOptions({
    queryKey: ["preview", id, "publish", document, orders],
    placeholderData: keepPreviousData,
    gcTime: 0,
    queryFn: () =>
      data(
        api.POST("/api/workflows/{id}/draft/preview", {
          params: { ...csrfHeader, path: { id }, query: orderParameters(orders) },
          ...rawBody(`{"document":${document}}`),
        }),
      ),
  });

export const applyToBacklog = (id: string) =>
  data(api.POST("/api/workflows/{id}/apply-to-backlog", { params: { ...csrfHeader, path: { id } } }));
