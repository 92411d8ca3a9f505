import type { Cause, DeadLetter, DeadLetterPage, DeadLetterFilter } from "../../api/deadLetters";

/** The filter that selects a cause's dead letters. */
export function filterOfCause(cause: Cause): DeadLetterFilter {
  const { origin, kind, reason } = cause;
  return { origin: origin.id, kind, reason };
}

/** Whether a filter selects exactly this cause. */
export function matchesFilter(cause: Cause, { origin, kind, reason }: DeadLetterFilter): boolean {
  return cause.reason === reason && cause.kind === kind && cause.origin.id === origin;
}

/** Sorts by count, and then by most recent occurrence. */
export function byCount(causes: readonly Cause[]): Cause[] {
  return [...causes].sort((a, b) => b.count - a.count || b.last_ms - a.last_ms);
}

/** A page without duplicates or gaps, and the start of the next one. */
export interface MergedPage {
  readonly rows: DeadLetter[];
  readonly next: number | undefined;
}

/**
 * Trims the responses of several nodes to a common sequence range. Each node numbers independently and stops
 * at the limit, so the range ends where the first one stopped.
 */
export function mergePage(page: DeadLetterPage, limit: number): MergedPage {
  const ends = page.nodes
    .map(({ node }) => page.data.filter((deadLetter) => deadLetter.node === node))
    .filter((deadLetters) => deadLetters.length >= limit)
    .map((deadLetters) => Math.max(...deadLetters.map((deadLetter) => deadLetter.seq)) + 1);
  if (ends.length === 0) return { rows: page.data, next: undefined };
  const next = Math.min(...ends);
  return { rows: page.data.filter((deadLetter) => deadLetter.seq < next), next };
}

/** A dead letter's ID: its node and sequence number. */
export function deadLetterId(deadLetter: { node: string; seq: number }): string {
  return `${deadLetter.node}/${deadLetter.seq}`;
}

/** The nodes that did not respond. */
export function unresponsiveNodes(page: Pick<DeadLetterPage, "nodes">): string[] {
  return [...new Set(page.nodes.filter((node) => !node.answered).map((node) => node.node))];
}

/** When a message first failed, including before replays. */
export const failingSinceMs = ({ at_ms: atMs, replay_of: before }: DeadLetter) => before?.first_ms ?? atMs;

/** A message's total attempts, including before replays. */
export const attemptsOf = ({ attempts, replay_of: before }: DeadLetter) => attempts + (before?.attempts ?? 0);
