import { count, grouped, plural } from "../format/numbers";
import type { Delivery, OverallOutcome, Divergence } from "../pages/workflow/trace/deliveries";

function describeDivergence({ node, branch, isConnected }: Divergence) {
  if (branch === undefined) return `by ${node}`;
  return `(${node} routed it to “${branch}”${isConnected ? "" : ", which is not connected"})`;
}

/** Strings for the trace of a single message. */
export const traceText = {
  title: (id: string) => `Message ${id}`,
  deadLetterTitle: (id: string) => `Dead letter ${id}`,
  back: "Back to messages",
  received: "Received",
  sequenceNumber: "Sequence number",
  sinks: "Delivery status",
  handledBy: "Workflow version",
  loading: "Checking…",
  delivery: {
    delivered: { shape: "✓", label: "delivered", color: "teal" },
    filtered: { shape: "–", label: "filtered out", color: undefined },
    dead_lettered: { shape: "✕", label: "dead-lettered", color: "red" },
    replayed: { shape: "↻", label: "replayed", color: "yellow" },
    skipped: { shape: "»", label: "skipped", color: "yellow" },
    pending: { shape: "◌", label: "pending", color: "blue" },
    unknown: { shape: "?", label: "unknown", color: undefined },
  },
  atStep: (step: string) => ({ shape: "→", label: `passed to ${step}`, color: undefined }),
  /** The message's overall outcome across its target sinks. */
  overall: ({ kind, delivered, targets, by }: OverallOutcome) => {
    const prefix =
      delivered > 0 && delivered < targets ? `Delivered to ${delivered} of ${targets} sinks, ` : "";
    const labels = {
      delivered: targets === 1 ? "Delivered" : `Delivered to all ${targets} target sinks`,
      filtered: `Filtered out${by.length === 0 ? "" : ` by ${by.join(", ")}`}`,
      replayed: prefix === "" ? "Dead-lettered, then replayed" : "replayed for the rest",
      skipped: prefix === "" ? "Not delivered: skipped" : "skipped for the rest",
      dead_lettered: prefix === "" ? "Not delivered: dead-lettered" : "dead-lettered for the rest",
      pending: prefix === "" ? "Waiting for delivery" : "waiting for the rest",
      unknown: prefix === "" ? "Delivery status unknown" : "unknown for the rest",
    };
    return prefix + labels[kind];
  },
  explanation: ({ kind, by, ahead, step, isClosed }: Delivery) => {
    if (by) return describeDivergence(by);
    if (ahead !== undefined) return ahead === 0 ? "(next in line)" : `(${plural(ahead, "message")} ahead)`;
    if (step !== undefined) return "(its output is listed as new messages)";
    if (kind === "replayed") return "(as a new message, which has its own status)";
    return isClosed ? "(the dead letter has since been closed or moved)" : "";
  },
  deadLetter: (attempts: number, reason: string) => `after ${plural(attempts, "attempt")}: ${reason}`,
  viewDeadLetter: "View dead letter",
  traceTitle: (version: number) => `Trace through v${version}`,
  recomputed: "Intermediate results are not stored, so this trace is recomputed from the source step.",
  recomputedLive:
    "This trace is recomputed with the live version, which may not be the one that handled the message.",
  outcome: {
    passed: "passed",
    dropped: "filtered out",
    ended: "ends here: output not connected",
    held: "received; what it emits depends on other messages",
    failed: "failed",
    delivered: "routed to this sink",
  },
  changed: (changes: number) => (changes === 0 ? "unchanged" : plural(changes, "change")),
  rewritten: "payload replaced",
  more: "The trace continues beyond these steps.",
  before: "Before",
  after: "After",
  field: "Field",
  absent: "not set",
  fullDiff: "Full message before and after",
  payload: "Payload",
  copy: "Copy",
  truncated: (omittedBytes: number) =>
    `The message was truncated by ${count(omittedBytes)} bytes, so it cannot be traced.`,
  masked: "Values that look like credentials are masked, so conditions on them may evaluate differently.",
  originalNotStored:
    "This is the message as the sink received it. The original, before processing, is not stored.",
  stopped: "The workflow is not running, so there is no live version to trace.",
  binary: "Binary (base64)",
  noMessage: "No message is stored with this dead letter.",
  lookup: {
    none: "No dead letter with this ID",
    noneHint:
      "If the workflow retains messages, search the Messages tab. To catch the next one, select an edge and filter by ID.",
    unresponsive: (nodes: string) =>
      `No response from ${nodes}. Dead letters stored there were not searched.`,
  },
  seq: (seq: number) => grouped(seq),
} as const;
