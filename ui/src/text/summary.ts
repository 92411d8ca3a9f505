import { plural } from "../format/numbers";

const messages = (count: number) => plural(count, "message");

/** Fragments of a workflow's one-line status summary. */
export const summaryText = {
  word: {
    running: "Running",
    idle: "Idle",
    waiting: "Waiting",
    retrying: "Retrying",
    stalled: "Stalled",
    failed: "Failed",
    blocked: "Blocked",
    stopped: "Stopped",
    starting: "Starting",
    completed: "Completed",
    unknown: "Unknown",
  },
  waiting: (count: number) => (count > 0 ? `${messages(count)} waiting, none lost` : "nothing waiting"),
  onTheWay: (count: number) => `${messages(count)} in flight`,
  allDelivered: "nothing waiting, none lost",
  /** The failing source or sink, how many others are failing, for how long, and the error. */
  trouble: (kind: string, name: string, others: number, duration: string | undefined, reason: string) =>
    `${kind} ${name}${others > 0 ? ` (and ${others} more)` : ""}${duration ? ` failing for ${duration}` : ""}: ${reason}`,
  named: (name: string) => `“${name}”`,
  paused: (names: readonly string[]) =>
    `${names.join(", ")} ${names.length === 1 ? "is" : "are"} paused by a user`,
  butDead: (summary: string, dead: number) =>
    `${summary}, but ${plural(dead, "dead letter")} ${dead === 1 ? "is" : "are"} undelivered`,
  noReason: "no reason given",
  askedAgain: "reconnecting to sources and sinks",
  noInput: (duration: string) => `no input for ${duration}`,
  lastHeard: (ago: string) => `last reported ${ago}`,
  neverHeard: "no status reported",
  noNode: "not assigned to a node yet",
  draining: "ingest stopped, draining the backlog",
  asked: "connecting to sources and sinks",
  ended: "end of source reached, nothing waiting",
  neverRun: "never started; start it to ingest messages",
  stopped: (buffered: number) =>
    `not ingesting; ${buffered > 0 ? `${messages(buffered)} buffered for the next start` : "nothing waiting"}`,
  blocked: "waiting on upstream",
} as const;
