import type { Zone } from "./time";

/** Smaller numbers are seconds, larger ones milliseconds. As milliseconds, this value is in 1973. */
const SECONDS_BELOW = 100_000_000_000;

const PARTS =
  /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?)?\s*(UTC|Z|[+\-−]\d\d:?\d\d)?$/i;

/**
 * Parses a time entered as RFC 3339, the UI's display format, a date, or Unix seconds or milliseconds.
 * Without an offset it uses the display time zone. Returns `undefined` if it is invalid.
 */
export function parseTime(text: string, zone: Zone): number | undefined {
  const trimmed = text.trim();
  if (/^\d{9,13}$/.test(trimmed)) {
    const number = Number(trimmed);
    return number < SECONDS_BELOW ? number * 1000 : number;
  }
  const parts = PARTS.exec(trimmed);
  if (!parts) return undefined;
  const [, year, month, day, hour = "00", minute = "00", second = "00", fraction = "", offset] = parts;
  const dateTime = `${year ?? ""}-${month ?? ""}-${day ?? ""}T${hour}:${minute}:${second}`;
  const ms = `.${fraction.slice(0, 3).padEnd(3, "0")}`;
  const timeMs = Date.parse(dateTime + ms + suffix(offset, zone));
  if (Number.isNaN(timeMs)) return undefined;
  // An out-of-range day would roll over into the next month.
  return new Date(`${dateTime}Z`).toISOString().startsWith(dateTime) ? timeMs : undefined;
}

function suffix(offset: string | undefined, zone: Zone): string {
  if (offset === undefined) return zone === "UTC" ? "Z" : "";
  if (/^(UTC|Z)$/i.test(offset)) return "Z";
  const sign = offset.startsWith("+") ? "+" : "-";
  const digits = offset.replaceAll(/\D/g, "");
  return `${sign}${digits.slice(0, 2)}:${digits.slice(2)}`;
}
