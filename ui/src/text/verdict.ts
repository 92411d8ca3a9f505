import { plural } from "../format/numbers";

const messages = (count: number) => plural(count, "message");

/** The parts of the one sentence about a workflow. */
export const verdictText = {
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
  onTheWay: (count: number) => `${messages(count)} on the way`,
  allDelivered: "nothing waiting, none lost",
  /** Who is in trouble, beside how many others, for how long, and what the other side says. */
  trouble: (what: string, name: string, others: number, lasts: string | undefined, reason: string) =>
    `${what} ${name}${others > 0 ? ` (and ${others} more)` : ""}${lasts ? ` for ${lasts}` : ""}: ${reason}`,
  named: (name: string) => `“${name}”`,
  paused: (names: readonly string[]) =>
    `${names.join(", ")} ${names.length === 1 ? "is" : "are"} paused by somebody`,
  butDead: (said: string, dead: number) =>
    `${said}, but ${plural(dead, "dead letter")} ${dead === 1 ? "is" : "are"} not delivered`,
  noReason: "no reason was given",
  askedAgain: "sources and sinks are being asked again",
  noInput: (lasts: string) => `no input for ${lasts}`,
  lastHeard: (ago: string) => `last heard ${ago}`,
  neverHeard: "no node has said how it is",
  noNode: "no node runs it yet",
  draining: "intake has stopped, the rest is delivered",
  asked: "sources and sinks are asked",
  ended: "the source has ended, nothing waiting",
  neverRun: "it has not run yet, and takes nothing until it is started",
  stopped: (kept: number) =>
    `it takes nothing until it is started; ${kept > 0 ? `${messages(kept)} kept for the next start` : "nothing waiting"}`,
  blocked: "waits for what comes before it",
} as const;
