import {
  IconZoomQuestion,
  IconUserCheck,
  IconTallymarks,
  IconSum,
  IconHourglass,
  IconCopyOff,
  IconArrowMerge,
  IconCode,
  IconArrowsJoin2,
  IconArrowsSplit2,
  IconArrowsShuffle,
  IconBrandGraphql,
  IconBroadcast,
  IconBucket,
  IconChartDots,
  IconColumns3,
  IconChecklist,
  IconClock,
  IconDatabase,
  IconDice5,
  IconEraser,
  IconEyeOff,
  IconFileText,
  IconFilter,
  IconLifebuoy,
  IconListDetails,
  IconMailForward,
  IconPencilPlus,
  IconPlugConnected,
  IconQuestionMark,
  IconRotateClockwise2,
  IconRoute2,
  IconRss,
  IconSearch,
  IconServer2,
  IconStack2,
  IconTag,
  IconTerminal2,
  IconWebhook,
  IconWorldUpload,
  type Icon,
} from "@tabler/icons-react";
import type { GraphNode } from "../editor/graph";
import { connectionLabel } from "../format/connection";
import { isObject, member, scalar, type Json, type JsonObject } from "../format/exact";
import { unitText } from "../text/units";

/** A node's appearance: icon, type name and one-line description. */
export interface NodeAppearance {
  readonly icon: Icon;
  readonly kind: string;
  readonly description: string;
}

const ICONS: Readonly<Record<string, Icon>> = {
  webhook: IconWebhook,
  graphql: IconBrandGraphql,
  grpc: IconPlugConnected,
  cron: IconClock,
  generator: IconDice5,
  file: IconFileText,
  http: IconWorldUpload,
  postgres: IconDatabase,
  postgres_cdc: IconDatabase,
  yugabyte: IconDatabase,
  mysql: IconDatabase,
  mysql_cdc: IconDatabase,
  sqlite: IconDatabase,
  sql_query: IconDatabase,
  mongodb: IconDatabase,
  elasticsearch: IconSearch,
  kafka: IconStack2,
  nats: IconStack2,
  nats_core: IconBroadcast,
  redis: IconStack2,
  rabbitmq: IconStack2,
  rabbitmq_queue: IconStack2,
  mqtt: IconBroadcast,
  s3: IconBucket,
  gcs: IconBucket,
  azure_blob: IconBucket,
  sse: IconRss,
  websocket: IconPlugConnected,
  failover: IconLifebuoy,
  round_robin: IconRotateClockwise2,
  stdin: IconTerminal2,
  stdout: IconTerminal2,
  filter: IconFilter,
  condition: IconArrowsSplit2,
  mapping: IconPencilPlus,
  aggregate: IconSum,
  approve: IconUserCheck,
  convert: IconArrowsShuffle,
  count: IconTallymarks,
  collect: IconArrowMerge,
  lua: IconCode,
  deduplicate: IconCopyOff,
  drop_fields: IconEraser,
  foreach: IconListDetails,
  join: IconArrowsJoin2,
  log: IconFileText,
  lookup: IconZoomQuestion,
  mask: IconEyeOff,
  outbox: IconMailForward,
  pivot: IconColumns3,
  rename: IconTag,
  router: IconRoute2,
  sample: IconChartDots,
  switch: IconRoute2,
  unpivot: IconListDetails,
  validate: IconChecklist,
  wait: IconHourglass,
};

/** The icon for a step or connector type. */
export function iconOf(type: string): Icon {
  return ICONS[type] ?? (type === "source" || type === "sink" ? IconServer2 : IconQuestionMark);
}

/** Formats a condition as readable text. */
function formatCondition(value: Json): string {
  return ["field", "operator", "value"]
    .map((name) => scalar(member(value, name)))
    .join(" ")
    .trim();
}

/** A node's one-line description. Empty for sources and sinks, which are described by their own documents. */
export function describeNode(node: GraphNode): string {
  const { config } = node;
  const program = scalar(member(config, "vrl")).trim();
  if (program !== "") return program.split("\n", 1)[0] ?? "";
  const cases = member(config, "cases") ?? member(config, "rules");
  if (Array.isArray(cases)) return cases.map((item) => scalar(member(item, "label"))).join(", ");
  const conditions = member(config, "conditions");
  if (Array.isArray(conditions)) return unitText.joinConditions(conditions.map(formatCondition));
  if (member(config, "field") !== undefined) return formatCondition(config ?? {});
  const fields = member(config, "fields") ?? member(config, "names");
  if (Array.isArray(fields)) return fields.map(scalar).join(", ");
  if (!isObject(fields)) return "";
  return Object.entries(fields)
    .map(([name, value]) => `${name} = ${scalar(value)}`)
    .join(", ");
}

/** A node's type and description on one line. */
export const appearanceLabel = ({ kind, description }: NodeAppearance) =>
  description === "" ? kind : `${kind}: ${description}`;

/** A node's appearance. `connection` is the source or sink that it references, if known. */
export function appearanceOf(node: GraphNode, connection: JsonObject | undefined): NodeAppearance {
  if (node.type !== "source" && node.type !== "sink") {
    return { icon: iconOf(node.type), kind: node.type, description: describeNode(node) };
  }
  if (!connection) return { icon: iconOf(node.type), kind: node.type, description: node.ref_id ?? "" };
  const type = scalar(member(connection, "type"));
  return {
    icon: iconOf(type),
    kind: `${type} ${node.type}`,
    description: connectionLabel(connection),
  };
}
