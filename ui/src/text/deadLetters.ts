import type { Action, Cause, Job } from "../api/deadLetters";
import { count, grouped, plural } from "../format/numbers";

const DID = { replay: "replayed", discard: "discarded" } as const;

/** Words of the page of dead letters. */
export const deadLetters = {
  title: "Dead letters",
  workflow: "Workflow",
  allWorkflows: "All workflows",
  none: "No open dead letters",
  noneHint: "Every message that was taken was delivered, is on its way, or was dealt with.",
  noneKnown: "The nodes that answered have no open dead letters",
  silent: (nodes: string) => `Did not answer: ${nodes}. What they hold is not known and not counted here.`,
  sum: (total: number, causes: readonly Cause[]) => {
    const workflows = new Set(causes.map((cause) => cause.workflow)).size;
    return `${plural(total, "message")} not delivered, for ${plural(causes.length, "cause")} in ${plural(workflows, "workflow")}.`;
  },
  incomplete:
    "There were too many to look at all of them: some causes may be missing here. Choose a workflow to see its own.",
  causes: "Causes",
  cause: "Cause",
  allCauses: (n: number) => `All ${grouped(n)} causes`,
  noReason: "No reason was given",
  first: "the first",
  atSink: "sink",
  of: "of",
  origin: (at: string, name: string) => (at === "log" ? `data log, ${name}` : `${at} ${name}`.trim() || "–"),
  place: "Failed at",
  kind: "Kind",
  reason: "Reason",
  filter: "Filter",
  by: { origin: "Failed at", kind: "Kind", node: "On the disk of", contains: "Text in the message" },
  payload: "Payload",
  any: "any",
  closed: "Also replayed and discarded ones",
  matching: (total: string) => `${total} matching`,
  noMatch: "Nothing matches",
  list: "Dead letters",
  name: "Node/number",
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
    replay: (what: string, workflow: string) => `Replay ${what} of ${workflow}?`,
    discard: (what: string, workflow: string) => `Discard ${what} of ${workflow}?`,
  },
  chosen: (n: number | undefined) =>
    n === undefined
      ? "all matching dead letters"
      : `${grouped(n)} ${n === 1 ? "dead letter" : "dead letters"}`,
  ofFilter: (filter: object) =>
    `Only those with ${Object.entries(filter)
      .map(([name, value]) => `${name} “${String(value)}”`)
      .join(", ")}, and those like them that come in until it is done.`,
  replayEffect: (version: string) =>
    `Each goes once more to the sinks that did not get it, through the workflow as it runs now (version ${version}). What fails again comes back here, with its history.`,
  discardEffect: "Discarded messages are never delivered and cannot be replayed. This cannot be undone.",
  rate: "How fast",
  rates: [
    { value: "", label: "As fast as the workflow takes them" },
    { value: "1", label: "1 a second" },
    { value: "10", label: "10 a second" },
    { value: "100", label: "100 a second" },
    { value: "1000", label: "1,000 a second" },
  ],
  dryRun: "Try without changing anything",
  dryRuns: "Counting …",
  dryDone: (
    action: Action,
    matched: number,
    skipped: number,
    sinks: readonly (readonly [string, number])[],
  ) =>
    [
      `Nothing was changed. ${plural(matched, "message")} would be ${DID[action]}`,
      sinks.length > 0 ? `: ${sinks.map(([sink, n]) => `${grouped(n)} to ${sink}`).join(", ")}` : "",
      skipped > 0 ? `. ${grouped(skipped)} would be skipped: they are dealt with` : "",
      ".",
    ].join(""),
  dryFailed: (why: string) => `It could not be tried: ${why}`,
  jobs: "Jobs",
  job: {
    title: (action: Action, state: Job["state"], workflow: string) => {
      const doing = action === "replay" ? "Replaying" : "Discarding";
      const noun = action === "replay" ? "Replay" : "Discard";
      const ends = {
        running: `${doing} dead letters of ${workflow}`,
        done: `${noun} of dead letters of ${workflow} is done`,
        cancelled: `${noun} of dead letters of ${workflow} was cancelled`,
        failed: `${noun} of dead letters of ${workflow} has failed`,
        interrupted: `${noun} of dead letters of ${workflow} was interrupted: its node has stopped`,
      };
      return ends[state];
    },
    came: ({ action, changed, skipped, failed, matched, state }: Job, done: number) =>
      [
        state === "running" ? `${count(done)} of ${count(matched)}: ` : "",
        `${count(changed)} ${DID[action]}`,
        skipped > 0 ? `, ${count(skipped)} skipped (dealt with before)` : "",
        failed > 0 ? `, ${count(failed)} not possible` : "",
        state !== "running" && matched > done ? `, ${count(matched - done)} left as they were` : "",
        ".",
      ].join(""),
    again: (messages: number) =>
      `${plural(messages, "message")} failed again: the cause is still there. ${messages === 1 ? "It is" : "They are"} below, with what was before.`,
    progress: (done: number, matched: number) => `${grouped(done)} of ${grouped(matched)}`,
    cancelOf: (action: Action, workflow: string) => `Cancel the ${action} of ${workflow}`,
    close: "Close",
    by: (who: string) => `by ${who},`,
  },
  one: (name: string) => `Dead letter ${name}`,
  tried: (attempts: number) => `after ${plural(attempts, "attempt")}`,
  journey: "Follow it through the workflow",
  messageId: "Message id",
  missedSinks: "Also not in",
  when: "When",
  message: "Message",
  download: "Download",
  contentsDenied: "What stands in messages is shown to Editors.",
  binary: "Its bytes are no text, so they are shown as base64. It can be replayed as it is.",
  piece: (from: string, to: string, all: string) => `Characters ${from} to ${to} of ${all}`,
  pieceBefore: "Piece before",
  pieceAfter: "Next piece",
  changes: "What you changed",
  stillJson: "✓ Still JSON. What you changed:",
  noJson: (why: string) => `✕ No JSON any more: ${why}`,
  replayEdited: "Replay with these changes",
  replayBroken: "Replay although it is no JSON",
  undo: "Undo all changes",
  replayed: (name: string) => `${name} is on its way again`,
  earlier: "What happened before",
  earlierOne: (name: string) => `It is the replay of ${name}.`,
  earlierGone: (name: string, attempts: number) =>
    `It is the replay of ${name}, which failed after ${plural(attempts, "attempt")} and is not kept any more.`,
  replayedAsIs: "Replayed as it was.",
  replayedWith: "Replayed with these changes:",
};

/** Words of a correction for many. */
export const correctionText = {
  fields: "Correct a field of all of them",
  more: (n: number) => `${grouped(n)} more fields: name them in the program below.`,
  name: (field: string) => `New name of ${field}`,
  value: (was: string) => `New value where it is ${was === "" ? "empty" : was}`,
  label: "Correct each before it is replayed",
  hint: "A program as in mappings, such as `.amount = to_float!(.amount)`; without one they go as they are.",
  examples: (n: number) => (n === 1 ? "What it changes" : `What it changes in ${grouped(n)} of them`),
  stays: (reason: string) => `It stays as it is: ${reason}`,
  dropped: "the program drops it",
  nothing: "it has no message",
} as const;
