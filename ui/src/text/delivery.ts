/** Descriptions of the source and sink settings outside `config`. */
export const deliveryText = {
  oversizedDeadLetter:
    "Create a dead letter with the message's table, key and size, but not its content. Other messages continue, and the source warns that the targets are missing it.",
  oversizedStop: "Stop the workflow before the message.",
  oversized: "How to handle a message that is too large for the write-ahead log, such as a 200 MB row.",
  batch: "Batching settings.",
  batchMessages: "Maximum number of messages per batch.",
  batchBytes: "Maximum batch size in bytes. A single message may exceed it.",
  batchWait: "How long to wait for a batch to fill, such as `250ms` or `10s`.",
  retry:
    "Retry policy for messages that the sink rejects. A workflow can set defaults with `max_retries` and `retry_interval`.",
  retries:
    "Number of retries before a message becomes a dead letter. Defaults to 0, or to 3 if you set only an interval here.",
  interval: "Initial backoff. Doubles on each retry, with jitter.",
  intervalMax: "Maximum backoff.",
  outageWait: "Hold messages until the sink recovers.",
  outageDeadLetter: "Dead-letter messages after `max_retries` retries (3 by default).",
  outage: "What to do while the sink is unreachable.",
  slowLag: "Let the sink fall behind and catch up from the buffer.",
  slowBlock: "Apply backpressure to the source.",
  slow: "What to do when the sink is slower than the source. Defaults to `lag` with a file buffer and `block` with a ring buffer.",
  tableStop: "Stop the workflow and report how to proceed.",
  tableIgnore: "Continue, and keep the rows in the target.",
  table: "How to handle a source TRUNCATE that the sink cannot apply.",
  lanes: "The most requests in flight. Defaults to the workflow's setting. Not all connectors support it.",
  deadLetterAfter: "How long a message may fail while others succeed, or `never`. Edition 2 has `1h`.",
  targetLoss: "What to do when the target goes back in time. Edition 3 heals it, and earlier ones mark it.",
  targetMark: "Report the loss, and go on.",
  targetHeal: "Deliver the lost messages again, if the workflow keeps them.",
  healWithin: "How old a loss may be to be healed without a decision.",
  ordered:
    "Whether messages must stay in order. If not, an HTTP sink sends them concurrently from edition 2 on.",
} as const;
