import { formatInline } from "../../api/settings";

/** The fields of the notification setting. */
export type Draft = Readonly<Record<string, unknown>>;

/**
 * Builds the request from the stored values and the edits. Cleared fields are removed, and untouched secrets
 * are preserved.
 */
export function notificationBody(before: Draft, edits: Draft): string {
  const all = Object.entries({ ...before, ...edits });
  const entries = all.filter(([, value]) => value !== "" && value !== false && value != null);
  return JSON.stringify({ value: Object.fromEntries(entries) });
}

/** Formats a value for an input, with exact numbers. */
export function inputValueOf(value: unknown): string {
  return value == null ? "" : formatInline(value);
}
