import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader } from "./client";

/** Whether the current user has two-factor authentication enabled. */
export const twoFactorQuery = queryOptions({
  queryKey: ["second-factor"],
  queryFn: () => data(api.GET("/api/me/second-factor")),
});

export const beginTwoFactor = (password: string) =>
  data(api.POST("/api/me/second-factor", { params: csrfHeader, body: { password } }));

export const confirmTwoFactor = (code: string) =>
  data(api.PUT("/api/me/second-factor", { params: csrfHeader, body: { code } }));

export const resetTwoFactor = (id: string) =>
  data(api.DELETE("/api/users/{id}/second-factor", { params: { ...csrfHeader, path: { id } } }));

export const disableTwoFactor = (password: string) =>
  data(api.POST("/api/me/second-factor/end", { params: csrfHeader, body: { password } }));
