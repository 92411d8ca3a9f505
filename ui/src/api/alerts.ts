import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, type Schemas } from "./client";

export type Alert = Schemas["Alert"];
export type Notice = Schemas["Notice"];
export type TestResult = Schemas["TestResult"];

/** Polling interval. */
const POLL_INTERVAL_MS = 5_000;

export const alertsQuery = queryOptions({
  queryKey: ["alerts"],
  queryFn: () => data(api.GET("/api/alerts")),
  refetchInterval: POLL_INTERVAL_MS,
});

export const noticesQuery = queryOptions({
  queryKey: ["notices"],
  queryFn: () => data(api.GET("/api/notices")),
  refetchInterval: POLL_INTERVAL_MS,
});

export const rulesQuery = queryOptions({
  queryKey: ["alert-rules"],
  queryFn: () => data(api.GET("/api/alerts/rules")),
});

/** Suppresses notifications for an alert for a duration such as `4h`. */
export const silence = (id: string, duration: string) =>
  data(
    api.POST("/api/alerts/{id}/silence", {
      params: { ...csrfHeader, path: { id } },
      body: { for: duration },
    }),
  );

export const unsilence = (id: string) =>
  data(api.DELETE("/api/alerts/{id}/silence", { params: { ...csrfHeader, path: { id } } }));

export const testNotifications = () => data(api.POST("/api/settings/test", { params: csrfHeader }));
