// Versions with their sources, sinks and connections, and rollbacks.
import { queryOptions } from "@tanstack/react-query";
import { member, parseExact, type Json } from "../format/exact";
import { api, csrfHeader, data, type Schemas } from "./client";
import {
  NO_ORDERS,
  orderParameters,
  sinkOrderParameters,
  type BacklogOrders,
  type EditPlan,
} from "./previews";

export type RollbackOptions = Schemas["RollbackRequest"];
export type RollbackReport = Schemas["RollbackReport"];
export type NotRestored = Schemas["NotRestored"];

/** A version as the API returns it, with exact numbers. Versions are immutable. */
export const wholeVersionQuery = (id: string, version: number) =>
  queryOptions({
    queryKey: ["workflow", id, "versions", version, "whole"],
    staleTime: Infinity,
    queryFn: async () => {
      const params = { path: { id, version } };
      return parseExact(
        await data<string>(api.GET("/api/workflows/{id}/versions/{version}", { params, parseAs: "text" })),
      );
    },
  });

/** A source, sink or connection that a rollback can restore. Its documents have exact numbers. */
export interface RollbackChange extends Omit<Schemas["RollbackChange"], "before" | "after"> {
  readonly before: Json | undefined;
  readonly after: Json | undefined;
}

export interface RollbackPreview {
  readonly changes: readonly RollbackChange[];
  readonly notRestored: readonly NotRestored[];
  readonly plan: EditPlan;
}

/** What a rollback would do to the workflow with this ETag. */
export const rollbackPreviewQuery = (id: string, version: number, etag: string, orders = NO_ORDERS) =>
  queryOptions({
    queryKey: ["workflow", id, "rollback", version, etag, orders],
    gcTime: 0,
    queryFn: async (): Promise<RollbackPreview> => {
      const params = { path: { id, version }, query: { ...orderParameters(orders), with_refusal: true } };
      const text = await data<string>(
        api.GET("/api/workflows/{id}/rollback/{version}", { params, parseAs: "text" }),
      );
      const preview = JSON.parse(text) as Schemas["RollbackPreview"];
      const exact = member(parseExact(text), "changes");
      const changes = preview.changes.map((change, index) => {
        const documents = Array.isArray(exact) ? exact[index] : undefined;
        return { ...change, before: member(documents, "before"), after: member(documents, "after") };
      });
      return { changes, notRestored: preview.not_restored, plan: preview.plan };
    },
  });

export const rollBack = (
  id: string,
  version: number,
  etag: string,
  options: Omit<RollbackOptions, "apply_to_backlog">,
  orders: BacklogOrders,
) =>
  data(
    api.POST("/api/workflows/{id}/rollback/{version}", {
      params: {
        path: { id, version },
        query: sinkOrderParameters(orders),
        header: { ...csrfHeader.header, "If-Match": etag },
      },
      body: { ...options, apply_to_backlog: orders.appliesToBacklog },
    }),
  );
