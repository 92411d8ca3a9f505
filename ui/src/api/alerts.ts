import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, rawBody, type Schemas } from "./client";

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

/** The alert rules in effect. */
export const readRules = () => data(api.GET("/api/alerts/rules"));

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

/** Tests the notification channels in a request body, without saving them. */
export const testNotifications = (body: string) =>
  data(api.POST("/api/settings/notifications/test", { params: csrfHeader, ...rawBody(body) }));
