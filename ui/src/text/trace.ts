import { count, grouped, plural } from "../format/numbers";
import type { OverallOutcome, Divergence } from "../pages/workflow/trace/deliveries";

/** Strings for the trace of a single message. */
export const traceText = {
  title: (id: string) => `Message ${id}`,
  back: "Back to messages",
  came: "Received",
  number: "Sequence number",
  sinks: "Delivery status",
  noSinks: "Sink status is currently unavailable.",
  delivery: {
    delivered: { shape: "✓", say: "delivered" },
    filtered: { shape: "–", say: "not routed here" },
    dead: { shape: "✕", say: "dead letter" },
    waits: { shape: "◌", say: "waiting" },
    unknown: { shape: "?", say: "unknown" },
  },
  /** The message's overall outcome across its target sinks. */
  end: ({ kind, delivered, meant, by }: OverallOutcome) => {
    const part = delivered > 0 && delivered < meant ? `Delivered to ${delivered} of ${meant} sinks, ` : "";
    const ends = {
      delivered: meant === 1 ? "Delivered" : `Delivered to all ${meant} target sinks`,
      filtered: `Filtered out${by.length === 0 ? "" : ` by ${by.join(", ")}`}`,
      dead: part === "" ? "Not delivered: dead-lettered" : "dead-lettered for the rest",
      waits: part === "" ? "Waiting for delivery" : "waiting for the rest",
      unknown: part === "" ? "Delivery status unknown" : "unknown for the rest",
    };
    return part + ends[kind];
  },
  parting: ({ node, branch, goesOn }: Divergence) => {
    if (branch === undefined) return `(filtered by ${node})`;
    return goesOn
      ? `(${node} routed it to “${branch}”)`
      : `(${node} routed it to “${branch}”, which is not connected)`;
  },
  before: (messages: number) => (messages === 0 ? "next in line" : `${plural(messages, "message")} ahead`),
  letter: (state: string, attempts: number, reason: string) =>
    `${state}, ${plural(attempts, "attempt")}: ${reason}`,
  openLetter: "View dead letter",
  way: (version: number) => `Trace through v${version}`,
  computed:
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
  was: "Before",
  is: "After",
  where: "Field",
  absent: "not set",
  whole: "Full message before and after",
  payload: "Payload",
  copy: "Copy",
  cut: (left: number) => `The message was truncated by ${count(left)} bytes, so it cannot be traced.`,
  masked: "Values that look like credentials are masked, so conditions on them may evaluate differently.",
  late: "This is the message as the sink received it. The original, before processing, is not stored.",
  stopped: "The workflow is not running, so there is no live version to trace.",
  binary: "Binary (base64)",
  nothing: "No message is stored with this dead letter.",
  found: {
    none: "No dead letter with this ID",
    noneHint:
      "The message was delivered, is in flight, or was never ingested. Delivered messages are not stored. To catch the next one, select an edge and filter by ID.",
    silent: (nodes: string) => `No response from ${nodes}. Dead letters stored there were not searched.`,
  },
  seq: (seq: number) => grouped(seq),
} as const;
