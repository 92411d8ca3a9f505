import type { LogLine } from "../../api/logs";

/** Maximum lines kept. The oldest are evicted. */
export const RETAINED_MAX = 5000;

/** The visible lines, and those buffered while the tail is paused. */
export interface Tail {
  readonly lines: readonly LogLine[];
  readonly buffered: readonly LogLine[];
  readonly isFollowing: boolean;
  /** Lines that the node logged faster than it could stream. */
  readonly missed: number;
  /** The expected sequence number of the next line. */
  readonly next: number;
  /** Whether the node restarted while the page was open, which resets sequence numbers. */
  readonly restarted: boolean;
}

export const EMPTY: Tail = {
  lines: [],
  buffered: [],
  isFollowing: true,
  missed: 0,
  next: 0,
  restarted: false,
};

function appendNew(before: readonly LogLine[], more: readonly LogLine[]): readonly LogLine[] {
  const last = before.at(-1)?.sequence ?? -1;
  const newLines = more.filter((line) => line.sequence > last);
  return newLines.length === 0 ? before : [...before, ...newLines];
}

/** Adds lines. While paused they are buffered, so that the visible lines do not move. */
export function addLines(tail: Tail, more: readonly LogLine[]): Tail {
  const next = Math.max(tail.next, (more.at(-1)?.sequence ?? -1) + 1);
  if (tail.isFollowing) {
    return { ...tail, next, lines: appendNew(tail.lines, more).slice(-RETAINED_MAX) };
  }
  const last = tail.lines.at(-1)?.sequence ?? -1;
  const newLines = more.filter((line) => line.sequence > last);
  const waiting = appendNew(tail.buffered, newLines);
  const overflow = Math.max(0, waiting.length - RETAINED_MAX);
  return { ...tail, next, buffered: waiting.slice(overflow), missed: tail.missed + overflow };
}

/** Applies the response of a catch-up request. */
export function applyCatchUp(tail: Tail, response: { data: readonly LogLine[]; next: number }): Tail {
  // A lower sequence number means that the node restarted.
  if (response.next < tail.next) {
    return { ...EMPTY, lines: response.data, next: response.next, restarted: true };
  }
  return { ...addLines(tail, response.data), next: response.next };
}

/** Shows the buffered lines and resumes following. */
export function resumed(tail: Tail): Tail {
  return {
    ...tail,
    isFollowing: true,
    lines: appendNew(tail.lines, tail.buffered).slice(-RETAINED_MAX),
    buffered: [],
  };
}

/** Pauses following. */
export function paused(tail: Tail): Tail {
  return { ...tail, isFollowing: false };
}

/** The lines that contain a text, ignoring case. */
export function linesContaining(lines: readonly LogLine[], text: string): readonly LogLine[] {
  const needle = text.toLowerCase();
  if (needle === "") return lines;
  return lines.filter((line) =>
    `${line.target} ${line.workflow ?? ""} ${line.message}`.toLowerCase().includes(needle),
  );
}
