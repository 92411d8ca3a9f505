import { ago, formatDuration } from "../format/time";
import { summaryText as text } from "../text/summary";
import { causes, withErrorKind } from "./causes";
import {
  deliveryHealth,
  healthOf,
  openDeadLetters,
  sinksWithLoss,
  waitingMessages,
  type HealthInput,
  type Health,
  type Status,
} from "./states";

/** A one-line status summary of a workflow, for whoever is on call. */
export interface StatusSummary {
  readonly health: Health;
  /** The status label. */
  readonly label: string;
  /** The cause, the backlog and the open dead letters. */
  readonly detail: string;
}

export const HEALTH_LABELS: Readonly<Record<Health, string>> = text.labels;

/**
 * Builds the summary from the reported source head, log end and sink cursors. Nothing is inferred from a
 * later step. It never says that no data was lost: a status does not record what was skipped, discarded or
 * damaged in earlier runs.
 */
export function summarize(input: HealthInput): StatusSummary {
  const kind = healthOf(input);
  const parts = [
    describePendingVersion(input.status),
    describeDivergence(input.status),
    describeLosses(input),
    detail(kind, input),
  ];
  return { health: kind, label: HEALTH_LABELS[kind], detail: parts.filter(Boolean).join("; ") };
}

/** Says that the latest version does not run. Empty if it does. */
function describePendingVersion(status: Status | null | undefined): string {
  const pending = status?.source?.pending_version;
  return pending ? text.pendingVersion(pending.version) : "";
}

/** Names the diverged tables, which no state may hide. Empty if there are none. */
function describeDivergence(status: Status | null | undefined): string {
  const tables = status?.source?.tables;
  return tables?.diverged ? text.diverged(tables.diverged_names ?? [], tables.diverged) : "";
}

/** Names the sinks whose loss is marked. One that waits is described as a failure. */
function describeLosses({ status, nameOf }: HealthInput): string {
  const marked = sinksWithLoss(status).filter((sink) => sink.blocked == null);
  return marked.map(({ id }) => text.targetLoss(text.quoted(nameOf?.("sink", id) ?? id))).join("; ");
}

/** Describes the backlog. Empty if no sink has reported its cursor. */
function describeBacklog(status: Status | null | undefined): string[] {
  const waiting = status ? waitingMessages(status) : undefined;
  if (waiting === undefined) return [];
  return [text.backlog(waiting)];
}

/** Describes the failing source or sink, the duration and the error. */
function describeFailure(status: Status, { nowMs, nameOf }: HealthInput): string | undefined {
  const [first, ...others] = causes(status);
  if (!first) return status.reason ?? undefined;
  if (first.at === "workflow") return first.reason;
  const duration = first.sinceMs === undefined ? undefined : formatDuration(nowMs - first.sinceMs);
  const name = nameOf?.(first.at, first.id) ?? first.id;
  const displayName = name === first.id ? name : text.quoted(name);
  const reason = withErrorKind(first.reason, first.errorKind);
  return text.failure(first.at, displayName, others.length, duration, reason);
}

/** A lag below its limit is worth mentioning from this age on. */
const NOTABLE_LAG_MS = 10_000;

/** Describes the lag, what takes the time, and whether the workflow is catching up. */
function describeLag({ status, nameOf }: HealthInput): string | undefined {
  const lag = status?.source?.lag;
  if (!lag || (!lag.behind && lag.age_ms < NOTABLE_LAG_MS)) return undefined;

  const { kind, id } = lag.bottleneck;
  const name = kind === "step" ? id : (nameOf?.(kind, id) ?? id);
  const cause = text.lag(formatDuration(lag.age_ms), kind, text.quoted(name));
  if (kind === "source") return cause;
  return `${cause}; ${lag.catch_up_ms == null ? text.notCatchingUp : text.catchingUp(formatDuration(lag.catch_up_ms))}`;
}

/** Describes the paused sinks. */
function describePaused({ status, nameOf }: HealthInput): string {
  const paused = status?.sinks.filter((sink) => sink.paused) ?? [];
  return text.paused(paused.map(({ id }) => nameOf?.("sink", id) ?? id));
}

/** Appends the dead letter count, which a healthy status must not hide. */
function withDeadLetters(summary: string, status: Status | null | undefined): string {
  const dead = openDeadLetters(status);
  return dead === 0 ? summary : text.withDeadLetters(summary, dead);
}

function detail(kind: Health, input: HealthInput): string {
  const { status, nowMs, active } = input;
  const sentence = (...parts: string[]) => [...parts, ...describeBacklog(status)].join("; ");
  switch (kind) {
    case "failed":
      return sentence(status?.reason ?? text.noReason);
    case "stalled":
    case "retrying":
      return sentence((status && describeFailure(status, input)) ?? text.reconnecting);
    case "diverged":
      return sentence();
    case "behind":
    case "degraded":
      return detail(deliveryHealth(input), input);
    case "idle": {
      const newest = status?.source?.newest_ms;
      return withDeadLetters(
        newest == null ? sentence() : sentence(text.noInput(formatDuration(nowMs - newest))),
        status,
      );
    }
    case "running": {
      const waiting = status ? waitingMessages(status) : undefined;
      if (waiting === undefined) return "";
      const lag = describeLag(input);
      if (lag !== undefined) return withDeadLetters(sentence(lag), status);
      return withDeadLetters(waiting > 0 ? text.inFlight(waiting) : text.backlog(0), status);
    }
    case "unknown":
      return status ? text.lastReported(ago(status.at_ms, nowMs)) : text.neverReported;
    case "waiting":
      if (status?.state === "running") return sentence(status.reason ?? describePaused(input));
      return status?.reason ?? (active ? text.unassigned : "");
    case "starting":
      return status?.state === "draining" ? sentence(text.draining) : text.connecting;
    case "completed":
      return withDeadLetters(text.sourceEnded, status);
    case "stopped":
      return status ? withDeadLetters(text.stopped(waitingMessages(status) ?? 0), status) : text.neverRun;
    case "blocked":
      return text.blocked;
  }
}
