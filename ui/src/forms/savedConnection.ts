/** The options that a saved connection supplies. A test compares both lists here with the engine's. */
export const CONNECTION_KEYS: readonly string[] = [
  "access_key",
  "account",
  "addr",
  "api_key",
  "auth",
  "auth_mechanism",
  "auth_source",
  "brokers",
  "bucket",
  "connection_string",
  "container",
  "credentials",
  "credentials_json",
  "db",
  "dbname",
  "driver",
  "endpoint",
  "headers",
  "host",
  "identity",
  "instance_credentials",
  "nkey",
  "parameters",
  "password",
  "path",
  "path_style",
  "port",
  "proxy",
  "region",
  "sas_token",
  "secret_key",
  "sentinel_master",
  "sentinel_password",
  "sentinel_username",
  "session_token",
  "sslmode",
  "sslrootcert",
  "tls",
  "tls_ca_file",
  "token",
  "uri",
  "url",
  "user",
  "username",
  "vhost",
];

/** The connection types, each with the connectors that can use it besides those of the same name. */
export const CONNECTION_TYPES: Readonly<Record<string, readonly string[]>> = {
  azure_blob: [],
  clickhouse: [],
  elasticsearch: [],
  gcs: [],
  http: ["sse"],
  kafka: [],
  mongodb: [],
  mqtt: [],
  mysql: ["mysql_cdc", "sql_query"],
  nats: ["nats_core"],
  postgres: ["postgres_cdc", "sql_query", "yugabyte"],
  rabbitmq: ["rabbitmq_queue"],
  redis: [],
  s3: [],
  sqlite: ["sql_query"],
  websocket: [],
};

/** Whether a source or sink that uses a saved connection must leave an option to it. */
export const isConnectionKey = (key: string) => CONNECTION_KEYS.includes(key);

/** The types of connection that a connector can use. */
export const connectionTypesFor = (connectorType: string): string[] =>
  Object.entries(CONNECTION_TYPES)
    .filter(([type, others]) => type === connectorType || others.includes(connectorType))
    .map(([type]) => type);
