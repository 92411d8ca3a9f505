/** The heading of each group of palette items. */
export const groupText = {
  common: "Common",
  source: "Sources",
  transform: "Transform",
  route: "Filter and route",
  combine: "Combine and enrich",
  control: "Check and control",
  sink: "Sinks",
  saved: "Saved",
} as const;

const FILE_FORMATS = "csv tsv excel xlsx spreadsheet workbook json ndjson parquet avro xml";
const OBJECT_STORE = `bucket object storage lake ${FILE_FORMATS}`;
const BROKER = "broker queue topic stream pubsub";
const DATABASE = "database db sql table";
const CDC = "cdc replication debezium";

/** Other words that users search for, by step or connector type. */
export const SYNONYMS: Readonly<Record<string, string>> = {
  mapping: "transform map remap edit modify add compute formula expression vrl",
  filter: "where drop exclude keep",
  condition: "if else branch split",
  aggregate: "group by summarize average total window rollup",
  approve: "review manual human",
  collect: "batch merge gather",
  convert: "transform cast parse type date",
  count: "counter total",
  deduplicate: "dedupe duplicates distinct unique",
  drop_fields: "remove delete select project columns",
  foreach: "split explode unnest flatten loop iterate",
  join: "merge correlate",
  log: "debug print",
  lookup: "enrich vlookup reference",
  lua: "transform script code function",
  mask: "redact anonymize hash pii gdpr",
  rename: "move alias columns",
  router: "split branch",
  sample: "random percent",
  switch: "split branch case",
  unpivot: "melt",
  validate: "check schema contract",
  wait: "delay sleep pause",

  azure_blob: `microsoft ${OBJECT_STORE}`,
  clickhouse: `warehouse analytics olap ${DATABASE}`,
  cron: "schedule timer interval",
  elasticsearch: "opensearch index",
  file: `folder directory ${FILE_FORMATS}`,
  gcs: `gcp ${OBJECT_STORE}`,
  generator: "test demo fake",
  http: "rest api request url",
  kafka: `redpanda confluent msk ${BROKER}`,
  mongodb: "database db nosql atlas",
  mqtt: `iot ${BROKER}`,
  mysql: `mariadb ${DATABASE}`,
  mysql_cdc: `mariadb binlog ${CDC} ${DATABASE}`,
  nats: BROKER,
  nats_core: BROKER,
  postgres: `pg ${DATABASE}`,
  postgres_cdc: `pg ${CDC} ${DATABASE}`,
  rabbitmq: BROKER,
  rabbitmq_queue: `amqp ${BROKER}`,
  redis: `valkey ${BROKER}`,
  queue: "sqs pull worker consumer",
  redis_keys: "valkey cache invalidate expire",
  s3: `aws amazon minio r2 ${OBJECT_STORE}`,
  sql_query: `poll ${DATABASE}`,
  sqlite: DATABASE,
  stdout: "console print",
  webhook: "http rest api post",
  yugabyte: DATABASE,
};
