import type { Schemas } from "../api/client";

export type Status = Schemas["WorkflowStatus"];
export type State = Schemas["WorkflowState"];

/**
 * A workflow's health as shown to users. It always has a color, a shape and a label, and is never conveyed by
 * color alone.
 */
export type Health =
  | "running"
  | "idle"
  | "degraded"
  | "behind"
  | "waiting"
  | "retrying"
  | "diverged"
  | "stalled"
  | "failed"
  | "blocked"
  | "stopped"
  | "starting"
  | "completed"
  | "unknown";

export interface HealthStyle {
  /** A single character. Screen readers announce the label instead. */
  readonly shape: string;
  /** A theme color. */
  readonly color: string;
  /** Filled or outlined. */
  readonly filled: boolean;
  /** Higher values need attention sooner. */
  readonly urgency: number;
}

/** The appearance of every state. */
export const HEALTH_STYLES: Readonly<Record<Health, HealthStyle>> = {
  failed: { shape: "✕", color: "red", filled: true, urgency: 10 },
  stalled: { shape: "◆", color: "red", filled: false, urgency: 9 },
  diverged: { shape: "≠", color: "red", filled: false, urgency: 8 },
  unknown: { shape: "?", color: "gray", filled: false, urgency: 7 },
  retrying: { shape: "↻", color: "yellow", filled: true, urgency: 6 },
  waiting: { shape: "▮▮", color: "yellow", filled: false, urgency: 5 },
  behind: { shape: "◷", color: "yellow", filled: true, urgency: 5 },
  degraded: { shape: "▲", color: "yellow", filled: false, urgency: 4 },
  blocked: { shape: "⊘", color: "gray", filled: true, urgency: 4 },
  starting: { shape: "◌", color: "blue", filled: false, urgency: 3 },
  running: { shape: "●", color: "teal", filled: true, urgency: 2 },
  idle: { shape: "○", color: "teal", filled: false, urgency: 1 },
  completed: { shape: "✓", color: "teal", filled: false, urgency: 0 },
  stopped: { shape: "■", color: "gray", filled: false, urgency: 0 },
};

/** A status older than this is treated as unknown. */
export const STALE_MS = 10_000;

/** A healthy workflow is idle after this long without messages. */
export const IDLE_MS = 60_000;

/** Failures shorter than this are shown as retrying, since they may be transient. */
export const RETRY_MS = 5_000;

/** The input for determining a workflow's health. */
export interface HealthInput {
  /** Whether the workflow is enabled. */
  readonly active: boolean;
  readonly status: Status | null | undefined;
  readonly nowMs: number;
  /** Resolves source and sink names. Without it, IDs are shown. */
  readonly nameOf?: (kind: string, id: string) => string;
}

/** The sinks that report an error. */
export function blockedSinks(status: Status): Status["sinks"] {
  return status.sinks.filter((sink) => sink.blocked != null);
}

/** The slowest sink's backlog plus the orphaned messages; `undefined` if no sink has reported. */
export function waitingMessages(status: Status): number | undefined {
  if (status.sinks.length === 0) return undefined;
  const slowest = status.sinks.reduce((most, sink) => Math.max(most, sink.backlog), 0);
  return slowest + (status.source?.orphaned ?? 0);
}

/** Whether a failure counts as retrying or stalled, based on its duration. */
export function failureHealth(sinceMs: number | undefined, nowMs: number): Health {
  return sinceMs !== undefined && nowMs - sinceMs < RETRY_MS ? "retrying" : "stalled";
}

/** The number of tables whose copies may differ from the source. */
export const divergedTables = (status: Status | null | undefined) => status?.source?.tables?.diverged ?? 0;

/** The sinks whose target has a loss that a user has yet to heal or accept (I17). */
export const sinksWithLoss = (status: Status | null | undefined) =>
  status?.sinks.filter(({ target_loss: loss }) => loss?.state === "waiting" || loss?.state === "marked") ??
  [];

const hasDiverged = (status: Status | null | undefined) =>
  divergedTables(status) > 0 || sinksWithLoss(status).length > 0;

/** Whether the oldest undelivered message is older than the lag limit. */
export const isBehind = (status: Status | null | undefined) => status?.source?.lag?.behind === true;

/** The age of the oldest message that a sink has yet to receive. */
export function sinkLagMs(sink: Status["sinks"][number], nowMs: number): number | undefined {
  return sink.lag_ms ?? (sink.oldest_ms == null ? undefined : nowMs - sink.oldest_ms);
}

/** The number of open dead letters. */
export const openDeadLetters = (status: Status | null | undefined) => status?.dead_letters ?? 0;

/**
 * Determines a workflow's health. It is never healthy while a table is diverged (I12) or a dead letter is
 * open. The node applies the same rules to sort lists; `health-cases.json` tests both.
 */
export function healthOf(input: HealthInput): Health {
  const health = deliveryHealth(input);
  const hasPendingVersion = input.status?.source?.pending_version != null;
  if (health === "starting" && hasPendingVersion) return "degraded";
  if (health !== "running" && health !== "idle" && health !== "completed") return health;
  if (hasDiverged(input.status)) return "diverged";
  if (isBehind(input.status)) return "behind";
  return hasPendingVersion || openDeadLetters(input.status) > 0 ? "degraded" : health;
}

/** Whether a user should look at a workflow. Dead letters and diverged tables count even while it is stopped. */
export function needsAttention(health: Health, status: Status | null | undefined): boolean {
  const isUrgent = HEALTH_STYLES[health].urgency >= HEALTH_STYLES.degraded.urgency;
  return isUrgent || isBehind(status) || openDeadLetters(status) > 0 || hasDiverged(status);
}

/** Whether messages flow, regardless of what became of earlier ones. */
export function deliveryHealth({ active, status, nowMs }: HealthInput): Health {
  if (!status) return active ? "waiting" : "stopped";
  if (status.state === "failed") return "failed";
  if (status.state === "stopped") return active ? "waiting" : "stopped";
  if (status.state === "completed") return "completed";
  if (status.state === "unknown" || nowMs - status.at_ms > STALE_MS) return "unknown";
  if (status.state === "waiting") return "waiting";
  const { source } = status;
  const blocked = blockedSinks(status);
  if (blocked.length > 0 && blocked.length === status.sinks.length) {
    const since = blocked.map((sink) => sink.blocked_since_ms ?? 0);
    return failureHealth(Math.max(...since), nowMs);
  }
  // If the source is failing, nothing is ingested, even if messages are still in flight.
  if (source?.blocked != null) return failureHealth(source.blocked_since_ms, nowMs);
  if (blocked.length > 0) return "retrying";
  if (status.state === "probing") return status.reason ? "retrying" : "starting";
  if (status.state === "draining") return "starting";
  // A user has paused a sink.
  if (status.sinks.some((sink) => sink.paused)) return "waiting";
  // A running workflow with a reason is waiting for disk space.
  if (status.reason != null) return "waiting";
  const newest = source?.newest_ms;
  if (waitingMessages(status) === 0 && newest != null && nowMs - newest > IDLE_MS) return "idle";
  return "running";
}
