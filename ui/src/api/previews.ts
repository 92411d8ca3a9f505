// What the server says that an action will do.
import { queryOptions } from "@tanstack/react-query";
import { api, csrfHeader, data, rawBody, type Schemas } from "./client";

export type PreviewedAction = "snapshot" | "resend" | "skip" | "repair" | "delete" | "apply_to_backlog";
export type BacklogEffect = Schemas["BacklogEffect"];

export const actionPreviewQuery = (id: string, action: PreviewedAction) =>
  queryOptions({
    queryKey: ["preview", id, action],
    gcTime: 0,
    queryFn: () =>
      data(api.GET("/api/workflows/{id}/preview", { params: { path: { id }, query: { action } } })),
  });

/** What publishing a draft, which is given as text, would do to the backlog. */
export const publishPreviewQuery = (id: string, document: string) =>
  queryOptions({
    queryKey: ["preview", id, "publish", document],
    gcTime: 0,
    queryFn: () =>
      data(
        api.POST("/api/workflows/{id}/draft/preview", {
          params: { ...csrfHeader, path: { id } },
          ...rawBody(`{"document":${document}}`),
        }),
      ),
  });

export const applyToBacklog = (id: string) =>
  data(api.POST("/api/workflows/{id}/apply-to-backlog", { params: { ...csrfHeader, path: { id } } }));
