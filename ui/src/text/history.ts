import type { Happening } from "../api/history";
import { plural } from "../format/numbers";
import { span } from "../format/time";

type Kind = Happening["kind"];

/** What an event looks like; the words beside it say the same. */
export const LOOKS: Readonly<Record<Kind, { readonly shape: string; readonly color: string }>> = {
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
};

const asIs = (_: string, id: string) => id;

/** One sentence about something that has happened. */
export function happened(
  event: Happening,
  nameOf: (at: string, id: string) => string = asIs,
  nowMs?: number,
): string {
  const { kind, node = "", part = "", from = "", text = "", version } = event;
  const by = event.by ? event.by : "Hermod";
  const workflow = event.workflows ? plural(event.workflows, "workflow") : (event.workflow ?? "");
  const lasts = event.until_ms == null;
  const lasted = () => {
    if (lasts && nowMs === undefined) return "until now";
    const ms = (event.until_ms ?? nowMs ?? event.at_ms) - event.at_ms;
    return `for ${ms < 1_000 ? "a moment" : span(ms)}${lasts ? " until now" : ""}`;
  };
  const why = text === "" ? "" : `: ${text}`;
  const waited = event.waiting ? `, up to ${plural(event.waiting, "message")} waited` : "";
  const of = workflow === "" ? "" : ` of ${workflow}`;
  switch (kind) {
    case "node_started":
      return `Node ${node} began for the first time`;
    case "node_away":
      return `Node ${node} was away ${lasted()}: it was ${text}`;
    case "workflow_started":
      return `${workflow} began on ${node}${version == null ? "" : `, v${version}`}`;
    case "workflow_moved":
      return `${workflow} moved from ${from} to ${node}`;
    case "workflow_taken_over":
      return `${node} took ${workflow} over from ${from}`;
    case "workflow_failed":
      return `${workflow} failed ${lasted()}${why}`;
    case "workflow_completed":
      return `${workflow} came to its end`;
    case "source_away":
      return `Source ${nameOf("source", part)}${of} gave nothing ${lasted()}${why}`;
    case "sink_away":
      return `Sink ${nameOf("sink", part)}${of} took nothing ${lasted()}${waited}${why}`;
    case "no_room":
      return `No room for new messages${of} ${lasted()}${waited}${why}`;
    case "workflow_published":
      return `${by} saved ${workflow}${version == null ? "" : ` v${version}`}`;
    case "workflow_switched_on":
      return `${by} started ${workflow}`;
    case "workflow_switched_off":
      return `${by} stopped ${workflow}`;
    case "workflow_removed":
      return `${by} removed ${workflow}`;
    case "connection_changed":
      return `${by} changed ${text} ${part}`;
    case "administered":
      return `${by}: ${text} ${part || workflow}`;
    case "alert":
      return `Alert ${lasted()}${why}`;
  }
}

/** That something is over, and since when; nothing for what was a moment, or lasts. */
export function over({ kind, at_ms: from, until_ms: until }: Happening, time: (ms: number) => string) {
  if (until == null || until === from) return undefined;
  // An alert is over a minute after its reason is gone.
  const what = kind === "node_away" ? "Back" : kind === "alert" ? "Alert over" : "Over";
  return `${what} since ${time(until)}`;
}

/** Words of what was, and of its charts. */
export const historyText = {
  title: "What has happened",
  range: "How far back",
  ranges: { "1h": "1 hour", "12h": "12 hours", "2d": "2 days", "30d": "30 days" },
  lookAt: (time: string) => `Look at ${time}`,
  diff: (version: number) => `What v${version} changed`,
  none: "Nothing in this time.",
  silent: (nodes: string) => `What only ${nodes} has seen is missing: no answer.`,
  more: (count: string) => `Show ${count} older`,
  moment: {
    title: "What was then",
    close: "Close",
    logs: "Log lines of that minute",
    messages: (workflow: string) => `Messages of ${workflow} in that minute`,
    changed: (workflow: string, version: number) => `What v${version} of ${workflow} had changed before`,
  },
  charts: {
    title: "Charts",
    in: "In, messages a second",
    out: (sink: string) => `Out to ${sink}, messages a second`,
    outAll: "Out, messages a second",
    waiting: "Waiting for the slowest sink",
    lag: "Age of the oldest that waits",
    latency: "From intake to the sink",
    errors: "Failures of sources, nodes and sinks",
    noErrors: "No failures.",
    dead: "New dead letters",
    noDead: "No new dead letters.",
    free: "Free on the disk",
    more: (sinks: string) => `Of ${sinks} more sinks each one's page tells.`,
    silent: (nodes: string) => `What ${nodes} did is missing: no answer.`,
    table: "As a table",
    time: "Time",
    gathering: "Charts begin once something has run for half a minute in this time.",
  },
} as const;
