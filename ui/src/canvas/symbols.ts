import {
  IconArrowMerge,
  IconArrowsJoin2,
  IconArrowsShuffle,
  IconArrowsSplit2,
  IconBrandAws,
  IconBrandAzure,
  IconBrandGraphql,
  IconBrandMysql,
  IconChartDots,
  IconChecklist,
  IconClock,
  IconCode,
  IconColumns3,
  IconCopyOff,
  IconDatabase,
  IconDice5,
  IconEraser,
  IconEyeOff,
  IconFileText,
  IconFolder,
  IconFilter,
  IconHourglass,
  IconLifebuoy,
  IconListDetails,
  IconMailForward,
  IconPencilPlus,
  IconPlugConnected,
  IconQuestionMark,
  IconRotateClockwise2,
  IconRoute2,
  IconRss,
  IconServer2,
  IconStack2,
  IconSum,
  IconTag,
  IconTallymarks,
  IconTerminal2,
  IconUserCheck,
  IconWebhook,
  IconWorld,
  IconZoomQuestion,
  type Icon,
} from "@tabler/icons-react";
import apachekafka from "simple-icons/icons/apachekafka.svg";
import clickhouse from "simple-icons/icons/clickhouse.svg";
import elasticsearch from "simple-icons/icons/elasticsearch.svg";
import googlecloud from "simple-icons/icons/googlecloud.svg";
import mongodb from "simple-icons/icons/mongodb.svg";
import mqtt from "simple-icons/icons/mqtt.svg";
import natsdotio from "simple-icons/icons/natsdotio.svg";
import postgresql from "simple-icons/icons/postgresql.svg";
import rabbitmq from "simple-icons/icons/rabbitmq.svg";
import redis from "simple-icons/icons/redis.svg";
import sqlite from "simple-icons/icons/sqlite.svg";

/** How a step or connector type is drawn. */
interface KindSymbol {
  /** A line icon, or the URL of a logo. Logos are separate files, so a page loads only those it shows. */
  readonly shape: Icon | string;
  /** The brand color. Other icons have the color of the text. */
  readonly color?: string;
}

/** Simple Icons is CC0, but lists other licenses for some logos. Check its data before adding one. */
const BRANDS: Readonly<Record<string, KindSymbol>> = {
  azure_blob: { shape: IconBrandAzure, color: "#0078d4" },
  clickhouse: { shape: clickhouse, color: "#c99700" },
  elasticsearch: { shape: elasticsearch, color: "#005571" },
  gcs: { shape: googlecloud, color: "#4285f4" },
  graphql: { shape: IconBrandGraphql, color: "#e10098" },
  kafka: { shape: apachekafka, color: "#231f20" },
  mongodb: { shape: mongodb, color: "#47a248" },
  mqtt: { shape: mqtt, color: "#660066" },
  mysql: { shape: IconBrandMysql, color: "#00758f" },
  mysql_cdc: { shape: IconBrandMysql, color: "#00758f" },
  nats: { shape: natsdotio, color: "#27aae1" },
  nats_core: { shape: natsdotio, color: "#27aae1" },
  postgres: { shape: postgresql, color: "#336791" },
  postgres_cdc: { shape: postgresql, color: "#336791" },
  rabbitmq: { shape: rabbitmq, color: "#ff6600" },
  rabbitmq_queue: { shape: rabbitmq, color: "#ff6600" },
  redis: { shape: redis, color: "#ff4438" },
  redis_keys: { shape: redis, color: "#ff4438" },
  s3: { shape: IconBrandAws, color: "#e07a00" },
  sqlite: { shape: sqlite, color: "#003b57" },
};

const ICONS: Readonly<Record<string, Icon>> = {
  source: IconServer2,
  sink: IconServer2,
  webhook: IconWebhook,
  grpc: IconPlugConnected,
  cron: IconClock,
  generator: IconDice5,
  file: IconFileText,
  folder: IconFolder,
  http: IconWorld,
  queue: IconStack2,
  yugabyte: IconDatabase,
  sql_query: IconDatabase,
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

/** The symbol for a step or connector type. */
export function symbolOf(type: string): KindSymbol {
  return BRANDS[type] ?? { shape: ICONS[type] ?? IconQuestionMark };
}
