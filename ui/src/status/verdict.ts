import { ago, span } from "../format/time";
import { verdictText as text } from "../text/verdict";
import { causes } from "./causes";
import { standing, waitingMessages, type Seen, type Standing, type Status } from "./states";

/** A one-line status summary of a workflow, for whoever is on call. */
export interface Verdict {
  readonly standing: Standing;
  /** The status label. */
  readonly word: string;
  /** The cause, the backlog, and what is known to be safe. */
  readonly detail: string;
}

export const WORDS: Readonly<Record<Standing, string>> = text.word;

/**
 * Builds the summary from the reported source head, log end and sink cursors. Nothing is inferred from a
 * later step.
 */
export function verdict(seen: Seen): Verdict {
  const kind = standing(seen);
  return { standing: kind, word: WORDS[kind], detail: detail(kind, seen) };
}

/** Describes the backlog. Empty if no sink has reported its cursor. */
function kept(status: Status | null | undefined): string[] {
  const waiting = status ? waitingMessages(status) : undefined;
  return waiting === undefined ? [] : [text.waiting(waiting)];
}

/** Describes the failing source or sink, the duration and the error. */
function trouble(status: Status, { nowMs, nameOf }: Seen): string | undefined {
  const [first, ...others] = causes(status);
  if (!first) return status.reason ?? undefined;
  if (first.at === "workflow") return first.reason;
  const lasts = first.sinceMs === undefined ? undefined : span(nowMs - first.sinceMs);
  const name = nameOf?.(first.at, first.id) ?? first.id;
  const who = name === first.id ? name : text.named(name);
  return text.trouble(first.at, who, others.length, lasts, first.reason);
}

/** Describes the paused sinks. */
function held({ status, nameOf }: Seen): string {
  const paused = status?.sinks.filter((sink) => sink.paused) ?? [];
  return text.paused(paused.map(({ id }) => nameOf?.("sink", id) ?? id));
}

/** Appends the dead letter count, which a healthy status must not hide. */
function butDead(said: string, status: Status | null | undefined): string {
  const dead = status?.dead_letters ?? 0;
  return dead === 0 ? said : text.butDead(said, dead);
}

function detail(kind: Standing, seen: Seen): string {
  const { status, nowMs, active } = seen;
  const sentence = (...parts: string[]) => [...parts, ...kept(status)].join("; ");
  switch (kind) {
    case "failed":
      return sentence(status?.reason ?? text.noReason);
    case "stalled":
    case "retrying":
      return sentence((status && trouble(status, seen)) ?? text.askedAgain);
    case "idle": {
      const newest = status?.source?.newest_ms;
      return butDead(newest == null ? sentence() : sentence(text.noInput(span(nowMs - newest))), status);
    }
    case "running": {
      const waiting = status ? waitingMessages(status) : undefined;
      if (waiting === undefined) return "";
      if (waiting > 0) return butDead(text.onTheWay(waiting), status);
      return status?.dead_letters ? butDead(text.waiting(0), status) : text.allDelivered;
    }
    case "unknown":
      return status ? text.lastHeard(ago(status.at_ms, nowMs)) : text.neverHeard;
    case "waiting":
      if (status?.state === "running") return sentence(status.reason ?? held(seen));
      return status?.reason ?? (active ? text.noNode : "");
    case "starting":
      return status?.state === "draining" ? sentence(text.draining) : text.asked;
    case "completed":
      return butDead(text.ended, status);
    case "stopped":
      return status ? butDead(text.stopped(waitingMessages(status) ?? 0), status) : text.neverRun;
    case "blocked":
      return text.blocked;
  }
}
