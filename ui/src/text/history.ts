import type { HistoryEvent } from "../api/history";
import { withNames } from "../format/names";
import { plural } from "../format/numbers";
import { formatDuration } from "../format/time";

type Kind = HistoryEvent["kind"];

/** The icon and color of each event kind. The text next to it conveys the same information. */
export const EVENT_STYLES: Readonly<Record<Kind, { readonly shape: string; readonly color: string }>> = {
  node_started: { shape: "◌", color: "blue" },
  node_away: { shape: "◆", color: "red" },
  workflow_started: { shape: "●", color: "teal" },
  workflow_moved: { shape: "→", color: "blue" },
  workflow_taken_over: { shape: "⇥", color: "yellow" },
  workflow_failed: { shape: "✕", color: "red" },
  workflow_completed: { shape: "✓", color: "teal" },
  source_away: { shape: "◆", color: "red" },
  sink_away: { shape: "◆", color: "red" },
  no_room: { shape: "▮", color: "red" },
  workflow_published: { shape: "✎", color: "blue" },
  workflow_switched_on: { shape: "▶", color: "teal" },
  workflow_switched_off: { shape: "■", color: "gray" },
  workflow_removed: { shape: "×", color: "gray" },
  connection_changed: { shape: "✎", color: "blue" },
  administered: { shape: "✎", color: "gray" },
  alert: { shape: "!", color: "yellow" },
  schema_changed: { shape: "✎", color: "blue" },
  table_diverged: { shape: "≠", color: "red" },
  table_repaired: { shape: "✓", color: "teal" },
  target_loss: { shape: "≠", color: "red" },
  target_healed: { shape: "✓", color: "teal" },
  dead_lettered: { shape: "✕", color: "yellow" },
};

/** Audit log actions, as the verb between a user and the affected object. */
const AUDIT_VERBS: Readonly<Record<string, string>> = {
  "workflow.migrate": "migrated the buffer of",
  "workflow.drain": "started draining",
  "workflow.snapshot": "requested a snapshot for",
  "workflow.accept_gap": "accepted a gap in",
  "workflow.wait": "waited for the sinks of",
  "workflow.mark_repaired": "marked tables as repaired in",
  "workflow.verify": "started a verification of",
  "workflow.verify_cancel": "canceled the verification of",
  "message.send_again": "requested a resend of messages in",
  "message.resend_cancel": "canceled resending messages in",
  "dead_letter.replay": "replayed dead letters in",
  "dead_letter.drain": "automatically replayed dead letters in",
  "dead_letter.discard": "discarded dead letters in",
  "sink.pause": "paused sink",
  "sink.resume": "resumed sink",
  "sink.dead_letter": "dead-lettered the blocking message of sink",
  "sink.heal": "healed the target of sink",
  "sink.accept_loss": "accepted the loss of sink",
  "sink.skip": "skipped the backlog of sink",
  "sink.delete": "deleted sink",
  "source.delete": "deleted source",
  "backlog.discard": "discarded a backlog of",
  "backlog.release": "released a backlog of",
  "backlog.declare_lost": "declared a backlog lost in",
  "schema.register": "registered a version of schema",
  "cluster.promote": "promoted node",
  "cluster.remove": "removed node",
  "cluster.resolve": "resolved a replica conflict on",
  "cluster.transfer_leader": "transferred leadership to",
  "worker.token": "replaced the token of worker",
  "worker.register": "registered worker",
  "worker.drain": "started draining worker",
  "worker.resume": "resumed worker",
  "worker.delete": "deleted worker",
};

/** The verbs of other actions, whose names have the form `noun.verb`. */
const COMMON_VERBS: Readonly<Record<string, string>> = {
  create: "created",
  delete: "deleted",
  import: "imported",
  provision: "provisioned",
};

function describeAction(action: string): string {
  const [noun = "", verb = ""] = action.split(".");
  return AUDIT_VERBS[action] ?? `${COMMON_VERBS[verb] ?? "changed"} ${noun.replaceAll("_", " ")}`;
}

const asIs = (_: string, id: string) => id;

/** Formats a server error as a sentence. A leading identifier such as `db:5432` keeps its case. */
const asSentence = (error: string) =>
  error.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase()).replace(/(?<![.?!])$/, ".");

/** Describes an event in one line. */
export function describeEvent(
  event: HistoryEvent,
  nameOf: (kind: string, id: string) => string = asIs,
  nowMs?: number,
): string {
  const { kind, node = "", part = "", from = "", text = "", version } = event;
  const by = event.by ? event.by : "Hermod";
  const workflow = event.workflows
    ? plural(event.workflows, "workflow")
    : nameOf("workflow", event.workflow ?? "");
  const isOngoing = event.until_ms == null;
  const durationText = () => {
    if (isOngoing && nowMs === undefined) return "(ongoing)";
    const ms = (event.until_ms ?? nowMs ?? event.at_ms) - event.at_ms;
    return `for ${ms < 1_000 ? "less than 1 s" : formatDuration(ms)}${isOngoing ? " (ongoing)" : ""}`;
  };
  const reasonSuffix = text === "" ? "" : `: ${withNames(text, nameOf)}`;
  // The peak is known only at the end. Until then, the recorded one trails the live backlog.
  const peakBacklog =
    event.waiting && !isOngoing ? ` Peak backlog: ${plural(event.waiting, "message")}.` : "";
  const outage = () => `${durationText()}.${text === "" ? "" : ` ${asSentence(text)}`}${peakBacklog}`;
  const workflowSuffix = workflow === "" ? "" : ` in ${workflow}`;
  switch (kind) {
    case "node_started":
      return `Node ${node} started for the first time`;
    case "node_away":
      return `Node ${node} down ${durationText()}${reasonSuffix}`;
    case "workflow_started":
      return `${workflow} started on ${node}${version == null ? "" : `, v${version}`}`;
    case "workflow_moved":
      return `${workflow} moved from ${from} to ${node}`;
    case "workflow_taken_over":
      return `${workflow} failed over from ${from} to ${node}`;
    case "workflow_failed":
      return `${workflow} failed ${durationText()}${reasonSuffix}`;
    case "workflow_completed":
      return `${workflow} completed`;
    case "source_away":
      return `Source “${nameOf("source", part)}”${workflowSuffix} failing ${outage()}`;
    case "sink_away":
      return `Sink “${nameOf("sink", part)}”${workflowSuffix} failing ${outage()}`;
    case "no_room":
      return `No capacity for new messages${workflowSuffix} ${outage()}`;
    case "workflow_published":
      return `${by} published ${workflow}${version == null ? "" : ` v${version}`}`;
    case "workflow_switched_on":
      return `${by} started ${workflow}`;
    case "workflow_switched_off":
      return `${by} stopped ${workflow}`;
    case "workflow_removed":
      return `${by} deleted ${workflow}`;
    case "connection_changed":
      return `${by} saved ${text} ${nameOf(text, part)}`;
    case "administered":
      return `${by} ${describeAction(text)} ${part ? nameOf(text.split(".")[0] ?? "", part) + workflowSuffix : workflow}`;
    case "alert":
      return `Alert firing ${durationText()}${reasonSuffix}`;
    case "schema_changed":
      return `Schema of ${part}${workflowSuffix} changed${reasonSuffix}`;
    case "table_diverged":
      return `Table ${part}${workflowSuffix} diverged${reasonSuffix}`;
    case "table_repaired":
      return `Table ${part}${workflowSuffix} no longer diverged${reasonSuffix}`;
    case "target_loss":
    case "target_healed":
      return `Sink ${part}${workflowSuffix}${reasonSuffix}`;
    case "dead_lettered":
      return `${plural(event.messages ?? 0, "message")}${workflowSuffix} sent to the dead-letter queue${reasonSuffix}`;
  }
}

/** When an event ended, or `undefined` if it was instantaneous or is ongoing. */
export function describeEnd(
  { kind, at_ms: from, until_ms: until }: HistoryEvent,
  time: (ms: number) => string,
) {
  if (until == null || until === from) return undefined;
  if (kind === "dead_lettered") return `Latest at ${time(until)}`;
  // An alert resolves one minute after its cause clears.
  const label = kind === "node_away" ? "Back online" : kind === "alert" ? "Alert resolved" : "Resolved";
  return `${label} at ${time(until)}`;
}

/** Strings for the event history and metrics charts. */
export const historyText = {
  title: "Events",
  titleWithCharts: "Metrics and events",
  range: "Time range",
  ranges: { "1h": "1 hour", "12h": "12 hours", "2d": "2 days", "30d": "30 days" },
  inspect: (time: string) => `Inspect ${time}`,
  diffShort: "Changes",
  startedAt: (time: string) => `At ${time}`,
  diff: (version: number) => `View changes in v${version}`,
  none: "No events in this time range.",
  unresponsive: (nodes: string) => `Events from ${nodes} are missing: no response.`,
  more: (count: string) => `Show ${count} older`,
  details: {
    title: "Event details",
    close: "Close",
    logs: "View logs for this minute",
    messages: (workflow: string) => `View messages in ${workflow} for this minute`,
    changed: (workflow: string, version: number) => `View preceding change: ${workflow} v${version}`,
  },
  charts: {
    title: "Metrics",
    throughput: "Throughput",
    in: "In",
    out: (sink: string) => `Out: ${sink}`,
    outAll: "Out",
    backlog: "Backlog",
    pending: "Pending at the slowest sink",
    lag: "Lag",
    oldest: "Oldest pending message",
    latency: "Latency",
    endToEnd: "End-to-end mean",
    errors: "Errors",
    deadLetters: "New dead letters",
    disk: "Disk space",
    free: "Free",
    perSecond: "messages per second",
    per: (interval: string) => `per ${interval}`,
    startsAt: (time: string) => `No data before ${time}.`,
    moreEvents: (events: number) => `and ${plural(events, "more event")}`,
    more: (sinks: string) => `${sinks} more sinks are not shown. See each sink's page.`,
    unresponsive: (nodes: string) => `Metrics from ${nodes} are missing: no response.`,
    table: "View as table",
    time: "Time",
    noData: "No data yet. Charts appear once a workflow has run for 30 seconds in this time range.",
  },
} as const;
