import { count, grouped, plural } from "../format/numbers";
import type { OverallOutcome, Divergence } from "../pages/workflow/trace/deliveries";

/** Strings for the trace of a single message. */
export const traceText = {
  title: (id: string) => `Message ${id}`,
  deadLetterTitle: (id: string) => `Dead letter ${id}`,
  back: "Back to messages",
  received: "Received",
  sequenceNumber: "Sequence number",
  sinks: "Delivery status",
  noSinks: "Sink status is currently unavailable.",
  delivery: {
    delivered: { shape: "✓", label: "delivered" },
    filtered: { shape: "–", label: "not routed here" },
    dead: { shape: "✕", label: "dead-lettered" },
    pending: { shape: "◌", label: "pending" },
    unknown: { shape: "?", label: "unknown" },
  },
  /** The message's overall outcome across its target sinks. */
  overall: ({ kind, delivered, targets, by }: OverallOutcome) => {
    const prefix =
      delivered > 0 && delivered < targets ? `Delivered to ${delivered} of ${targets} sinks, ` : "";
    const labels = {
      delivered: targets === 1 ? "Delivered" : `Delivered to all ${targets} target sinks`,
      filtered: `Filtered out${by.length === 0 ? "" : ` by ${by.join(", ")}`}`,
      dead: prefix === "" ? "Not delivered: dead-lettered" : "dead-lettered for the rest",
      pending: prefix === "" ? "Waiting for delivery" : "waiting for the rest",
      unknown: prefix === "" ? "Delivery status unknown" : "unknown for the rest",
    };
    return prefix + labels[kind];
  },
  divergence: ({ node, branch, isConnected }: Divergence) => {
    if (branch === undefined) return `(filtered by ${node})`;
    return isConnected
      ? `(${node} routed it to “${branch}”)`
      : `(${node} routed it to “${branch}”, which is not connected)`;
  },
  queuePosition: (messages: number) =>
    messages === 0 ? "next in line" : `${plural(messages, "message")} ahead`,
  deadLetter: (state: string, attempts: number, reason: string) =>
    `after ${plural(attempts, "attempt")}${state === "open" ? "" : ` (later ${state})`}: ${reason}`,
  viewDeadLetter: "View dead letter",
  traceTitle: (version: number) => `Trace through v${version}`,
  recomputed:
    "Intermediate results are not stored, so this trace is recomputed with the live version. Delivery status comes from the sink cursors.",
  outcome: {
    passed: "passed",
    dropped: "filtered out",
    ended: "ends here: output not connected",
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
      "The message was delivered, is in flight, or was never ingested. Delivered messages are not stored. To catch the next one, select an edge and filter by ID.",
    unresponsive: (nodes: string) =>
      `No response from ${nodes}. Dead letters stored there were not searched.`,
  },
  seq: (seq: number) => grouped(seq),
} as const;
