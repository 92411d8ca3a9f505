import type { Action, Cause, Job } from "../api/deadLetters";
import { count, grouped, plural } from "../format/numbers";

const DID = { replay: "replayed", discard: "discarded" } as const;

/** Strings for the dead letters page. */
export const deadLetters = {
  title: "Dead letters",
  workflow: "Workflow",
  allWorkflows: "All workflows",
  none: "No open dead letters",
  noneHint: "Every ingested message has been delivered, is in flight, or has been resolved.",
  noneKnown: "No open dead letters on the nodes that responded",
  silent: (nodes: string) => `No response from ${nodes}. Dead letters stored there are not included.`,
  sum: (total: number, causes: readonly Cause[]) => {
    const workflows = new Set(causes.map((cause) => cause.workflow)).size;
    return `${plural(total, "message")} not delivered: ${plural(causes.length, "cause")} in ${plural(workflows, "workflow")}.`;
  },
  incomplete:
    "There are too many dead letters to scan, so some causes may be missing. Select a workflow to narrow the results.",
  causes: "Causes",
  cause: "Cause",
  allCauses: (n: number) => `All ${grouped(n)} causes`,
  noReason: "No reason given",
  first: "first seen",
  atSink: "sink",
  of: "in",
  origin: (kind: string, name: string) =>
    kind === "log" ? `write-ahead log, ${name}` : `${kind} ${name}`.trim() || "–",
  place: "Failed at",
  kind: "Type",
  reason: "Reason",
  filter: "Filter",
  by: { origin: "Failed at", kind: "Type", node: "Node", contains: "Message contains" },
  payload: "Payload",
  any: "All",
  closed: "Include replayed and discarded",
  matching: (total: string) => `${total} matching`,
  noMatch: "No matching dead letters",
  list: "Dead letters",
  name: "Node/sequence",
  age: "Age",
  attempts: "Attempts",
  state: "State",
  again: "failed again",
  someAgain: (messages: number) => `${count(messages)} failed again`,
  firstFailed: "First failed",
  firstPage: "First page",
  next: "Next page",
  act: { replay: "Replay", discard: "Discard" },
  actOn: (action: Action, n: number | undefined, all: boolean) =>
    `${action === "replay" ? "Replay" : "Discard"} ${all ? "all " : ""}${n === undefined ? "" : grouped(n)}${all ? " matching" : " selected"}`,
  ask: {
    replay: (subject: string, workflow: string) => `Replay ${subject} in ${workflow}?`,
    discard: (subject: string, workflow: string) => `Discard ${subject} in ${workflow}?`,
  },
  chosen: (n: number | undefined) =>
    n === undefined
      ? "all matching dead letters"
      : `${grouped(n)} ${n === 1 ? "dead letter" : "dead letters"}`,
  ofFilter: (filter: object) =>
    `Applies to dead letters with ${Object.entries(filter)
      .map(([name, value]) => `${name} “${String(value)}”`)
      .join(", ")}, including any that arrive while the job runs.`,
  replayEffect: (version: string) =>
    `Each message goes through the live workflow (version ${version}) to the sinks that did not receive it. Messages that fail again return here with their history.`,
  discardEffect: "Discarded messages are never delivered and cannot be replayed. This cannot be undone.",
  rate: "Rate limit",
  rates: [
    { value: "", label: "Unlimited" },
    { value: "1", label: "1 per second" },
    { value: "10", label: "10 per second" },
    { value: "100", label: "100 per second" },
    { value: "1000", label: "1,000 per second" },
  ],
  dryRun: "Dry run",
  dryRuns: "Counting…",
  dryDone: (
    action: Action,
    matched: number,
    skipped: number,
    sinks: readonly (readonly [string, number])[],
  ) =>
    [
      `Dry run: ${plural(matched, "message")} would be ${DID[action]}`,
      sinks.length > 0 ? `: ${sinks.map(([sink, n]) => `${grouped(n)} to ${sink}`).join(", ")}` : "",
      skipped > 0 ? `. ${grouped(skipped)} would be skipped (already resolved)` : "",
      ".",
    ].join(""),
  dryFailed: (reason: string) => `Dry run failed: ${reason}`,
  jobs: "Jobs",
  job: {
    title: (action: Action, state: Job["state"], workflow: string) => {
      const doing = action === "replay" ? "Replaying" : "Discarding";
      const noun = action === "replay" ? "Replay" : "Discard";
      const ends = {
        running: `${doing} dead letters in ${workflow}`,
        done: `${noun} of dead letters in ${workflow} completed`,
        cancelled: `${noun} of dead letters in ${workflow} was canceled`,
        failed: `${noun} of dead letters in ${workflow} failed`,
        interrupted: `${noun} of dead letters in ${workflow} was interrupted because its node stopped`,
      };
      return ends[state];
    },
    came: ({ action, changed, skipped, failed, matched, state }: Job, done: number) =>
      [
        state === "running" ? `${count(done)} of ${count(matched)}: ` : "",
        `${count(changed)} ${DID[action]}`,
        skipped > 0 ? `, ${count(skipped)} skipped (already resolved)` : "",
        failed > 0 ? `, ${count(failed)} failed` : "",
        state !== "running" && matched > done ? `, ${count(matched - done)} not processed` : "",
        ".",
      ].join(""),
    again: (messages: number) =>
      `${plural(messages, "message")} failed again because the cause persists. ${messages === 1 ? "It is" : "They are"} listed below with previous attempts.`,
    progress: (done: number, matched: number) => `${grouped(done)} of ${grouped(matched)}`,
    cancelOf: (action: Action, workflow: string) => `Cancel ${action} for ${workflow}`,
    close: "Close",
    by: (username: string) => `by ${username},`,
  },
  one: (name: string) => `Dead letter ${name}`,
  tried: (attempts: number) => `after ${plural(attempts, "attempt")}`,
  journey: "Trace through workflow",
  messageId: "Message ID",
  missedSinks: "Also not delivered to",
  when: "Time",
  message: "Message",
  download: "Download",
  contentsDenied: "Only Editors can view message contents.",
  binary: "The payload is binary and is shown as base64. It can be replayed unchanged.",
  piece: (from: string, to: string, all: string) => `Characters ${from} to ${to} of ${all}`,
  pieceBefore: "Previous part",
  pieceAfter: "Next part",
  changes: "Your changes",
  stillJson: "✓ Valid JSON. Your changes:",
  noJson: (reason: string) => `✕ Invalid JSON: ${reason}`,
  replayEdited: "Replay with changes",
  replayBroken: "Replay invalid JSON anyway",
  undo: "Undo all changes",
  replayed: (name: string) => `${name} queued for replay`,
  earlier: "Previous attempts",
  earlierOne: (name: string) => `This is a replay of ${name}.`,
  earlierGone: (name: string, attempts: number) =>
    `This is a replay of ${name}, which failed after ${plural(attempts, "attempt")} and is no longer retained.`,
  replayedAsIs: "Replayed unchanged.",
  replayedWith: "Replayed with these changes:",
};

/** Strings for transforming dead letters before a bulk replay. */
export const correctionText = {
  fields: "Fix a field in all messages",
  more: (n: number) => `${grouped(n)} more fields. Reference them in the program below.`,
  name: (field: string) => `New name for ${field}`,
  value: (was: string) => `Replace ${was === "" ? "empty values" : was} with`,
  label: "Transform before replay",
  hint: "A VRL program, such as `.amount = to_float!(.amount)`. Leave empty to replay messages unchanged.",
  examples: (n: number) => (n === 1 ? "Preview" : `Preview of ${grouped(n)} messages`),
  stays: (reason: string) => `Unchanged: ${reason}`,
  dropped: "dropped by the program",
  nothing: "no message is stored",
} as const;
