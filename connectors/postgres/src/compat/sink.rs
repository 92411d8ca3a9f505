//! The `postgres` sink with a configuration that programs construct as a struct literal.
//!
//! Its set of fields is frozen. Newer options are in [`PostgresOptions`], into which it converts.

use std::path::PathBuf;

use async_trait::async_trait;
use hermod_connectors_sql::{
    sink::{SqlDelete, SqlNewColumn, SqlUnsupportedValue},
    tls_mode::PostgresTlsMode,
};
use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConfigProblems, ConnectorConfig,
    ConnectorError, ConnectorSpec, Message, OutputFormat, ReadBack, Secret, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkHost, SinkWriteResult, TargetRowId,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    config::{
        default_application_name, default_connect_timeout_ms, default_port, default_timeout_ms,
    },
    sink::{
        PostgresColumn, PostgresDataType, PostgresMissing, PostgresOperationMode, PostgresOptions,
        PostgresTable,
    },
};

/// TLS mode of the connection. The values are those of libpq's `sslmode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PostgresSslMode {
    /// Never use TLS.
    Disable,
    /// Use TLS if the server supports it. The server certificate is not verified.
    Prefer,
    /// Always use TLS. The server certificate is not verified.
    Require,
    /// Always use TLS, and verify the server certificate and its host name.
    VerifyFull,
}

impl From<PostgresSslMode> for PostgresTlsMode {
    fn from(mode: PostgresSslMode) -> Self {
        match mode {
            PostgresSslMode::Disable => Self::Disable,
            PostgresSslMode::Prefer => Self::Prefer,
            PostgresSslMode::Require => Self::Require,
            PostgresSslMode::VerifyFull => Self::VerifyFull,
        }
    }
}

/// Configuration of [`PostgresSink`].
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PostgresSinkConfig {
    /// Connection string, as a URL (`postgres://user:password@host:5432/db`) or as libpq
    /// keyword/value pairs (`host=… user=…`). Use either this or `host` and its related fields.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "server_url"]))]
    pub connection_string: Option<Secret>,
    /// Host name, IP address, or Unix socket directory. Defaults to `localhost`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub host: Option<String>,
    /// Server port.
    #[serde(default = "default_port")]
    #[schemars(range(min = 1))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub port: u16,
    /// User to connect as. Defaults to the operating system user that runs Hermod.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub user: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// Database name. Defaults to the user name.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub dbname: Option<String>,
    /// TLS mode. Defaults to `prefer` unless the connection string sets it. Only `verify-full`
    /// protects against server impersonation.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub sslmode: Option<PostgresSslMode>,
    /// PEM file with the CA certificates used to verify the server, instead of the system trust
    /// store. Only applies with `sslmode: verify-full`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "tls_file"]))]
    pub sslrootcert: Option<PathBuf>,
    /// Target table, as `table` or `schema.table`. Names are case-sensitive. Put double quotes
    /// around a name that contains a dot.
    #[schemars(example = "public.orders")]
    pub table: String,
    /// Content of the `data` column: `payload` writes the payload unchanged, and `json` writes the
    /// whole message as a JSON object. Ignored if `columns` is set.
    #[serde(default)]
    pub format: OutputFormat,
    /// Type of the `data` column when the table is created. An existing table is written using its
    /// own column type. Ignored if `columns` is set.
    #[serde(default)]
    pub data_type: PostgresDataType,
    /// Whether to create the table if it does not exist, with `id text PRIMARY KEY` and `data`, or
    /// with the configured `columns`. Also controls whether the offset table `hermod_tokens` is
    /// created in the same schema.
    #[serde(default = "default_create_table")]
    #[schemars(extend("x-role" = ["operational"]))]
    pub create_table: bool,
    /// Columns to write. If empty, the table has two columns: `id`, which holds the message ID and
    /// is the key, and `data`.
    #[serde(default)]
    pub columns: Vec<PostgresColumn>,
    /// How messages are applied to the table.
    #[serde(default)]
    pub operation_mode: PostgresOperationMode,
    /// Application name shown for the connection in `pg_stat_activity`.
    #[serde(default = "default_application_name")]
    #[schemars(length(min = 1, max = 63), extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub application_name: String,
    /// Timeout for writing one batch, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// Connection timeout, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
}

fn default_create_table() -> bool {
    true
}

impl ConnectorConfig for PostgresSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        PostgresOptions::from(self.clone()).check(problems);
    }

    fn example() -> Value {
        PostgresOptions::example()
    }
}

impl From<PostgresSinkConfig> for PostgresOptions {
    /// Preserves the behavior of this configuration type, in which a missing field writes NULL.
    fn from(config: PostgresSinkConfig) -> Self {
        Self {
            infer_columns: None,
            primary_key: None,
            connection_string: config.connection_string,
            host: config.host,
            port: config.port,
            user: config.user,
            password: config.password,
            identity: None,
            dbname: config.dbname,
            sslmode: config.sslmode.map(PostgresTlsMode::from),
            sslrootcert: config.sslrootcert,
            tls: None,
            proxy: None,
            table: config.table,
            mapping: None,
            on_new_column: SqlNewColumn::default(),
            on_schema_change: hermod_sdk::SchemaChangePolicy::default(),
            on_unsupported_value: SqlUnsupportedValue::default(),
            has_value_policy: false,
            apply_as: None,
            warn_skipped_triggers: None,
            merge_tables: false,
            on_wider_key: None,
            on_delete: SqlDelete::default(),
            history: None,
            format: config.format,
            data_type: config.data_type,
            create_table: config.create_table,
            columns: config.columns,
            missing: PostgresMissing::Null,
            operation_mode: config.operation_mode,
            application_name: config.application_name,
            timeout_ms: config.timeout_ms,
            connect_timeout_ms: config.connect_timeout_ms,
            jobs: None,
        }
    }
}

/// Writes messages to a PostgreSQL table. Equivalent to [`PostgresTable`], but configured with
/// [`PostgresSinkConfig`].
pub struct PostgresSink(PostgresTable);

#[async_trait]
impl Sink for PostgresSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        self.0.write_blocks(batch, more).await
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        self.0.identify_rows(messages).await
    }

    async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        self.0.find_missing_rows(messages).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.0.flush().await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await
    }

    fn take_notices(&mut self) -> Vec<hermod_sdk::TableNotice> {
        self.0.take_notices()
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.0.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.0.rewind(last).await
    }
}

#[async_trait]
impl SinkConnector for PostgresSink {
    const SPEC: ConnectorSpec = PostgresTable::SPEC;
    type Config = PostgresSinkConfig;

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::open_in(config, cx, &SinkHost::default()).await
    }

    async fn open_in(
        config: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        PostgresTable::open_in(config.into(), cx, host)
            .await
            .map(Self)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        PostgresTable::probe(&config.clone().into()).await
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        PostgresTable::terms(&config.clone().into())
    }

    async fn read_back(config: &Self::Config) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        PostgresTable::read_back(&config.clone().into()).await
    }
}
