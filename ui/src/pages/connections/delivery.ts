import type { Connector, Side } from "../../api/connections";
import type { Schema } from "../../forms/schema";
import { member, type Json } from "../../format/exact";
import { deliveryText as text } from "../../text/delivery";

/** The batch size if neither the document nor the connector sets one. */
const BATCH = { messages: 500, bytes: 1_048_576 } as const;

/** The schema of the settings outside `config`; `undefined` if none applies to the connector. */
export function deliverySchema(side: Side, connector: Connector | undefined): Schema | undefined {
  if (side === "sinks") return sinkSchema(connector);
  // A push source rejects an oversized message, so the sender keeps it.
  return member(connector?.promises as Json | undefined, "push") === true ? undefined : SOURCE_SCHEMA;
}

const SOURCE_SCHEMA: Schema = {
  type: "object",
  properties: {
    on_oversized: {
      oneOf: [
        {
          const: "dead_letter",
          description: text.oversizedDeadLetter,
        },
        { const: "stop", description: text.oversizedStop },
      ],
      default: "dead_letter",
      description: text.oversized,
    },
  },
};

/** The schema is the same for all sinks, but some connectors have their own default batch size. */
function sinkSchema(connector: Connector | undefined): Schema {
  const connectorBatch = member(connector?.promises as Json | undefined, "batch");
  const size = (name: keyof typeof BATCH) => member(connectorBatch, name) ?? BATCH[name];
  return {
    type: "object",
    properties: {
      batch: {
        type: "object",
        description: text.batch,
        properties: {
          messages: { type: "integer", default: size("messages"), description: text.batchMessages },
          bytes: {
            type: "integer",
            default: size("bytes"),
            "x-unit": "bytes",
            description: text.batchBytes,
          },
          wait: {
            type: "string",
            default: "0ms",
            description: text.batchWait,
          },
        },
      },
      retry: {
        type: "object",
        description: text.retry,
        properties: {
          max_retries: {
            type: "integer",
            description: text.retries,
          },
          interval: {
            type: "string",
            default: "100ms",
            description: text.interval,
          },
          interval_max: { type: "string", default: "30s", description: text.intervalMax },
        },
      },
      on_outage: {
        oneOf: [
          { const: "wait", description: text.outageWait },
          { const: "dead_letter", description: text.outageDeadLetter },
        ],
        default: "wait",
        description: text.outage,
      },
      dead_letter_after: { type: "string", description: text.deadLetterAfter },
      on_slow_sink: {
        oneOf: [
          { const: "lag", description: text.slowLag },
          { const: "block", description: text.slowBlock },
        ],
        description: text.slow,
      },
      on_table_event: {
        oneOf: [
          { const: "stop", description: text.tableStop },
          { const: "ignore", description: text.tableIgnore },
        ],
        default: "stop",
        description: text.table,
      },
      lanes: {
        type: "integer",
        minimum: 1,
        maximum: 256,
        description: text.lanes,
      },
      ordered: {
        type: "boolean",
        default: true,
        description: text.ordered,
      },
    },
  };
}
