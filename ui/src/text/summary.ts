import { plural } from "../format/numbers";

const messages = (count: number) => plural(count, "message");

/** Fragments of a workflow's one-line status summary. */
export const summaryText = {
  labels: {
    running: "Running",
    idle: "Idle",
    degraded: "Degraded",
    behind: "Behind",
    waiting: "Waiting",
    retrying: "Retrying",
    diverged: "Diverged",
    stalled: "Stalled",
    failed: "Failed",
    blocked: "Blocked",
    stopped: "Stopped",
    starting: "Starting",
    completed: "Completed",
    unknown: "Unknown",
  },
  backlog: (count: number) => (count > 0 ? `${messages(count)} pending` : "no backlog"),
  targetLoss: (sink: string) => `the target of ${sink} has lost messages`,
  diverged: (names: readonly string[], count: number) => {
    const more = count > names.length ? ` and ${count - names.length} more` : "";
    const tables = `${names.map((name) => `\`${name}\``).join(", ")}${more}`;
    return count === 1 ? `table ${tables} has diverged` : `tables ${tables} have diverged`;
  },
  lag: (age: string, kind: string, name: string) => `lag of ${age}; ${kind} ${name} is the bottleneck`,
  catchingUp: (left: string) => `catching up, about ${left} left`,
  pendingVersion: (version: number) => `version ${version} cannot start, so the earlier one goes on`,
  notCatchingUp: "not catching up",
  inFlight: (count: number) => `${messages(count)} in flight`,
  /** The failing source or sink, how many others are failing, for how long, and the error. */
  failure: (kind: string, name: string, others: number, duration: string | undefined, reason: string) =>
    `${kind} ${name}${others > 0 ? ` (and ${others} more)` : ""}${duration ? ` failing for ${duration}` : ""}: ${reason}`,
  errorKinds: { auth: "access denied", misconfigured: "misconfigured" },
  quoted: (name: string) => `“${name}”`,
  paused: (names: readonly string[]) =>
    `${names.join(", ")} ${names.length === 1 ? "is" : "are"} paused by a user`,
  withDeadLetters: (summary: string, dead: number) =>
    `${summary}, but ${messages(dead)} in the dead-letter queue`,
  noReason: "no reason given",
  reconnecting: "reconnecting to sources and sinks",
  noInput: (duration: string) => `no input for ${duration}`,
  lastReported: (ago: string) => `last reported ${ago}`,
  neverReported: "no status reported",
  unassigned: "not assigned to a node yet",
  draining: "ingest stopped, draining the backlog",
  connecting: "connecting to sources and sinks",
  sourceEnded: "end of source reached, no backlog",
  neverRun: "never started; start it to ingest messages",
  stopped: (buffered: number) =>
    `not ingesting; ${buffered > 0 ? `${messages(buffered)} buffered for the next start` : "no backlog"}`,
  blocked: "waiting on upstream",
} as const;
