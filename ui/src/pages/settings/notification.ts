import { stringify } from "lossless-json";

/** The fields of the notification setting. */
export type Draft = Readonly<Record<string, unknown>>;

/**
 * Builds the request from the stored values and the edits. Cleared fields are removed, and untouched secrets
 * are preserved.
 */
export function notificationBody(before: Draft, edits: Draft): string {
  const all = Object.entries({ ...before, ...edits });
  const entries = all.filter(([, value]) => value !== "" && value !== false && value != null);
  return stringify({ value: Object.fromEntries(entries) }) ?? "";
}
