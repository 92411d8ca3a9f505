import type { Connector, Side } from "../../api/connections";
import type { Schema } from "../../forms/schema";
import { member, type Json } from "../../format/exact";
import type { deliveryText } from "../../text/delivery";

type Describe = (key: keyof typeof deliveryText) => string;

/** The batch size if neither the document nor the connector sets one. */
const BATCH = { messages: 500, bytes: 1_048_576 } as const;

const HEALING_SINKS: readonly string[] = ["mysql", "postgres", "sqlite", "yugabyte"];

/** The schema of the settings outside `config`; `undefined` if none applies to the connector. */
export function deliverySchema(
  side: Side,
  connector: Connector | undefined,
  describe: Describe = () => "",
): Schema | undefined {
  if (side === "sinks") return sinkSchema(connector, describe);
  // A push source rejects an oversized message, so the sender keeps it.
  return member(connector?.promises as Json | undefined, "push") === true
    ? undefined
    : sourceSchema(describe);
}

const sourceSchema = (describe: Describe): Schema => ({
  type: "object",
  properties: {
    on_oversized: {
      oneOf: [
        {
          const: "dead_letter",
          description: describe("oversizedDeadLetter"),
        },
        { const: "stop", description: describe("oversizedStop") },
      ],
      default: "dead_letter",
      description: describe("oversized"),
    },
  },
});

/** The schema is the same for all sinks, but some connectors have their own default batch size. */
function sinkSchema(connector: Connector | undefined, describe: Describe): Schema {
  const connectorBatch = member(connector?.promises as Json | undefined, "batch");
  const size = (name: keyof typeof BATCH) => member(connectorBatch, name) ?? BATCH[name];
  return {
    type: "object",
    properties: {
      batch: {
        type: "object",
        description: describe("batch"),
        properties: {
          messages: { type: "integer", default: size("messages"), description: describe("batchMessages") },
          bytes: {
            type: "integer",
            default: size("bytes"),
            "x-unit": "bytes",
            description: describe("batchBytes"),
          },
          wait: {
            type: "string",
            default: "0ms",
            description: describe("batchWait"),
          },
        },
      },
      retry: {
        type: "object",
        description: describe("retry"),
        properties: {
          max_retries: {
            type: "integer",
            description: describe("retries"),
          },
          interval: {
            type: "string",
            default: "100ms",
            description: describe("interval"),
          },
          interval_max: { type: "string", default: "30s", description: describe("intervalMax") },
        },
      },
      on_outage: {
        oneOf: [
          { const: "wait", description: describe("outageWait") },
          { const: "dead_letter", description: describe("outageDeadLetter") },
        ],
        default: "wait",
        description: describe("outage"),
      },
      dead_letter_after: { type: "string", description: describe("deadLetterAfter") },
      on_slow_sink: {
        oneOf: [
          { const: "lag", description: describe("slowLag") },
          { const: "block", description: describe("slowBlock") },
        ],
        description: describe("slow"),
      },
      on_table_event: {
        oneOf: [
          { const: "stop", description: describe("tableStop") },
          { const: "ignore", description: describe("tableIgnore") },
        ],
        default: "stop",
        description: describe("table"),
      },
      ...(HEALING_SINKS.includes(connector?.type ?? "") && {
        on_target_loss: {
          oneOf: [
            { const: "mark", description: describe("targetMark") },
            { const: "heal", description: describe("targetHeal") },
          ],
          description: describe("targetLoss"),
        },
        heal_within: { type: "string", default: "15m", description: describe("healWithin") },
      }),
      lanes: {
        type: "integer",
        minimum: 1,
        maximum: 256,
        description: describe("lanes"),
      },
      ordered: {
        type: "boolean",
        default: true,
        description: describe("ordered"),
      },
    },
  };
}
