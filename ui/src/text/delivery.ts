/** What the settings beside `config` of a source or sink mean. */
export const deliveryText = {
  oversizedDead:
    "It becomes a dead letter that names its table, key and size, without its content; the rest goes on, and the source warns that the targets lack it.",
  oversizedStop: "The workflow stops in front of it.",
  oversized: "What happens to a message that is too large for the log, such as a row of 200 MB.",
  batch: "How batches are made.",
  batchMessages: "Most messages of a batch.",
  batchBytes: "Most bytes of a batch; one message may exceed it alone.",
  batchWait: "How long a batch that is not full waits for more, such as `250ms` or `10s`.",
  retry:
    "What happens to a message that the sink refuses. A workflow can have defaults of its own: `max_retries` and `retry_interval`.",
  retries:
    "How often it is retried before it becomes a dead letter. By default it is not; if you set only an interval here, 3 times.",
  interval: "First wait; it doubles each time, with jitter.",
  intervalMax: "Longest wait.",
  outageWait: "Messages wait until the sink is back.",
  outageDead: "Messages are given up after `max_retries` retries, 3 by default.",
  outage: "What happens while the sink is away.",
  slowLag: "The sink falls behind and catches up from the buffer.",
  slowBlock: "The source waits for the sink.",
  slow: "What happens when the sink is slower than the source: without it `lag` where the workflow has a file buffer, and `block` where it has a ring.",
  tableStop: "The workflow stops, and says what to do.",
  tableIgnore: "The sink goes on, and the target keeps its rows.",
  table: "What a TRUNCATE at the source does where the sink cannot follow it.",
  lanes:
    "How many writers it has side by side, in workflows with a `shard_key`; without it as many as the workflow says. Not every kind can have several.",
  ordered:
    "Whether order is kept where the sink may take a later message of a batch while it refuses an earlier one.",
} as const;
