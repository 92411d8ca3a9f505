import { queryOptions } from "@tanstack/react-query";
import { api, data, own } from "./client";

/** Whether the current user has two-factor authentication enabled. */
export const factorQuery = queryOptions({
  queryKey: ["second-factor"],
  queryFn: () => data(api.GET("/api/me/second-factor")),
});

export const beginFactor = (password: string) =>
  data(api.POST("/api/me/second-factor", { params: own, body: { password } }));

export const confirmFactor = (code: string) =>
  data(api.PUT("/api/me/second-factor", { params: own, body: { code } }));

export const resetFactor = (id: string) =>
  data(api.DELETE("/api/users/{id}/second-factor", { params: { ...own, path: { id } } }));

export const endFactor = (password: string) =>
  data(api.POST("/api/me/second-factor/end", { params: own, body: { password } }));
