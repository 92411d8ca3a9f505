import { unitText } from "../text/units";

/** The display time zone. */
export type Zone = "local" | "UTC";

/** Formats a duration with its two largest units. */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return unitText.s(seconds);
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60)
    return minutes < 10 ? `${unitText.min(minutes)} ${unitText.s(seconds % 60)}` : unitText.min(minutes);
  const hours = Math.floor(minutes / 60);
  if (hours < 24) return `${unitText.h(hours)} ${unitText.min(minutes % 60)}`;
  return `${unitText.d(Math.floor(hours / 24))} ${unitText.h(hours % 24)}`;
}

const UNITS = [
  [86_400_000, unitText.d],
  [3_600_000, unitText.h],
  [60_000, unitText.min],
  [1_000, unitText.s],
] as const;

/** Formats a relative time with only its largest unit, so that lists do not tick every second. */
export function ago(ms: number, nowMs: number): string {
  const elapsed = nowMs - ms;
  const unit = UNITS.find(([size]) => elapsed >= size);
  return unit ? unitText.ago(unit[1](Math.floor(elapsed / unit[0]))) : unitText.now;
}

const pad2 = (value: number) => String(value).padStart(2, "0");

/** Formats a timestamp with date, seconds and time zone. */
export function absolute(ms: number, zone: Zone): string {
  const time = new Date(ms);
  if (zone === "UTC")
    return time
      .toISOString()
      .replace("T", " ")
      .replace(/\.\d+Z$/, " UTC");
  const date = `${time.getFullYear()}-${pad2(time.getMonth() + 1)}-${pad2(time.getDate())}`;
  const clock = `${pad2(time.getHours())}:${pad2(time.getMinutes())}:${pad2(time.getSeconds())}`;
  const minutes = -time.getTimezoneOffset();
  const offset = `${minutes < 0 ? "−" : "+"}${pad2(Math.floor(Math.abs(minutes) / 60))}:${pad2(Math.abs(minutes) % 60)}`;
  return `${date} ${clock} ${offset}`;
}

/** Formats hours, minutes and seconds. */
export function clock(ms: number, zone: Zone): string {
  return absolute(ms, zone).slice(11, 19);
}

/** The time of day, or the date and time if it is not today. */
export function shortTime(ms: number, nowMs: number, zone: Zone): string {
  const time = absolute(ms, zone);
  return time.startsWith(absolute(nowMs, zone).slice(0, 10)) ? time.slice(11, 19) : time.slice(5, 16);
}
