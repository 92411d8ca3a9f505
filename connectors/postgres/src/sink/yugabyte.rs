//! The `yugabyte` sink: the shared SQL sink on the PostgreSQL backend, minus the features that
//! YugabyteDB lacks.
//!
//! COPY never replaces an upsert, no advisory locks are taken, and a former owner's session is not
//! terminated; its transaction ends with the session timeout. The sink has not been verified
//! against a real YugabyteDB.

use std::{path::PathBuf, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::connection::{access::TlsSettings, proxy::ProxySettings};
use hermod_connectors_sql::{
    name::TableNameTemplate,
    sink::{
        SqlDelete, SqlHistory, SqlMapping, SqlNewColumn, SqlUnsupportedValue, SqlWiderKey,
        config::{SqlWriteSettings, infer_columns_edition, wider_key_edition},
        table_sink::SqlTableSink,
    },
    tls_mode::PostgresTlsMode,
};
use hermod_sdk::{
    Batch, CommittedOffset, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality,
    ConnectorSpec, ConnectorStability, DeliveryGuarantee, Message, OutputFormat,
    SchemaChangePolicy, Secret, Sink, SinkCapabilities, SinkConnector, SinkContext, SinkDurability,
    SinkHost, SinkWriteResult, TableNotice, TargetRowId,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    PostgresDataType, PostgresOptions, check,
    options::{default_create_table, default_table},
    store::PgSinkBackend,
};
use crate::config::{address::PgConnectSettings, default_connect_timeout_ms, default_timeout_ms};

/// Configuration of the `yugabyte` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct YugabyteOptions {
    /// Connection string, as a URL (`postgres://user:password@host:5433/db`) or as libpq
    /// keyword/value pairs (`host=… user=…`). Use either this or `host` and its related fields.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "server_url"]))]
    pub connection_string: Option<Secret>,
    /// Comma-separated host names or IP addresses of the cluster's nodes. The first reachable one
    /// is used.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub host: Option<String>,
    /// YSQL port of the nodes.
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
    pub sslmode: Option<PostgresTlsMode>,
    /// PEM file with the CA certificates used to verify the nodes, instead of the system trust
    /// store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "tls_file"]))]
    pub sslrootcert: Option<PathBuf>,
    /// TLS settings: the client certificate, for certificate authentication, and the CA file, which
    /// can also be set with `sslrootcert`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// Proxy to connect through. If unset, Hermod connects directly and ignores proxy environment
    /// variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
    /// Target table, as `table` or `schema.table`. The placeholders `{schema}` and `{table}` expand
    /// to a message's source schema and table, so that each source table gets its own target table.
    #[serde(default = "default_table")]
    #[schemars(example = "public.orders")]
    #[schemars(extend("x-syntax" = TableNameTemplate::SYNTAX))]
    pub table: String,
    /// How messages map to columns: `auto` writes each payload field to the column of the same
    /// name, and `document` writes the message ID to `id` and the payload to `data`. Defaults to
    /// `auto` if `table` contains a placeholder, and to `document` otherwise.
    #[serde(default)]
    pub mapping: Option<SqlMapping>,
    /// Content of a document's `data` column: `payload` writes the payload unchanged, and `json`
    /// writes the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// Type of the `data` column when the table is created.
    #[serde(default)]
    pub data_type: PostgresDataType,
    /// Whether to create missing tables from the messages' row schemas, as well as the offset table
    /// `hermod_tokens`.
    #[serde(default = "default_create_table")]
    #[schemars(extend("x-role" = ["operational"]))]
    pub create_table: bool,
    /// Whether messages without column types, such as webhook payloads, create a missing table with a
    /// typed column for each field. That table then gets new and wider columns as the messages change.
    /// Only applies with `mapping: auto`. On by default since edition 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = infer_columns_edition()))]
    pub infer_columns: Option<bool>,
    /// The fields that form the primary key of a table that `infer_columns` creates. Messages with the
    /// same key update one row. Defaults to `id` if the first message has it; `[]` appends every message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub primary_key: Option<Vec<String>>,
    /// How to handle a column that the target table lacks: `add` adds it, `ignore` drops its
    /// values, and `refuse` pauses the sink until a user adds it.
    /// For messages without a row schema, such as webhook payloads, `add` only logs a warning unless
    /// `infer_columns` has created the table, and `refuse` makes the message a dead letter.
    #[serde(default)]
    pub on_new_column: SqlNewColumn,
    /// How to handle schema changes at the source: `follow` alters the target table, `stop` pauses
    /// the sink before it would have to, and `ignore` leaves existing tables as they are. Only applies
    /// with `mapping: auto`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_schema_change: SchemaChangePolicy,
    /// How to handle a value that its column cannot hold, such as a zero date, NaN or too many
    /// digits: `reject` makes the row a dead letter, `set_null` writes NULL, and `coerce` rounds
    /// excess digits and writes NULL for anything else. It does not apply to a whole payload.
    #[serde(default)]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_unsupported_value: SqlUnsupportedValue,
    /// Whether the document has that key, even if with the default value.
    #[serde(skip)]
    has_value_policy: bool,
    /// Whether source tables to which `table` gives the same name share one target table, as shards
    /// do. Otherwise, all but the first get their database or schema as a prefix.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub merge_tables: bool,
    /// What to do if a table's key has more columns than its source's, as when it is partitioned, and the
    /// source sends no old rows: `refuse` the table, `warn`, or find rows by the `source_key` if that is unique
    /// in the table. `refuse` by default since edition 3, and `warn` before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = wider_key_edition()))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_wider_key: Option<SqlWiderKey>,
    /// How to apply deletes: `delete` removes the row, `ignore` keeps it, and `mark` sets its
    /// `_deleted` column to true.
    #[serde(default)]
    pub on_delete: SqlDelete,
    /// Keeps the history of each row (slowly changing dimension, type 2). A change closes the row's
    /// current version and adds a new one; a delete only closes it. Set to `{}` to use the default
    /// columns `valid_from` and `valid_to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<SqlHistory>,
    /// Timeout for writing one batch, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// Timeout for connecting to one node, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
}

fn default_port() -> u16 {
    5433
}

impl YugabyteOptions {
    /// Returns the equivalent PostgreSQL options.
    fn to_postgres(&self) -> PostgresOptions {
        let route = TableNameTemplate::parse(&self.table);
        let default_mapping =
            route.map_or(SqlMapping::Auto, |route| SqlMapping::default_for(&route));
        PostgresOptions {
            connection_string: self.connection_string.clone(),
            host: self.host.clone(),
            port: self.port,
            user: self.user.clone(),
            password: self.password.clone(),
            identity: None,
            dbname: self.dbname.clone(),
            sslmode: self.sslmode,
            sslrootcert: self.sslrootcert.clone(),
            tls: self.tls.clone(),
            proxy: self.proxy.clone(),
            mapping: Some(self.mapping.unwrap_or(default_mapping)),
            format: self.format,
            data_type: self.data_type,
            create_table: self.create_table,
            infer_columns: self.infer_columns,
            primary_key: self.primary_key.clone(),
            on_new_column: self.on_new_column,
            on_schema_change: self.on_schema_change,
            on_unsupported_value: self.on_unsupported_value,
            has_value_policy: self.has_value_policy,
            merge_tables: self.merge_tables,
            on_wider_key: self.on_wider_key,
            on_delete: self.on_delete,
            apply_as: Some(super::PostgresApplyMode::Client),
            history: self.history.clone(),
            timeout_ms: self.timeout_ms,
            connect_timeout_ms: self.connect_timeout_ms,
            ..PostgresOptions::new(self.table.clone())
        }
    }
}

impl ConnectorConfig for YugabyteOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        // Skip the `on_delete` check: unlike the `postgres` sink, this one also applies it to
        // documents.
        let on_delete = SqlDelete::default();
        let options = PostgresOptions {
            on_delete,
            ..self.to_postgres()
        };
        options.check(problems);
    }

    fn record_explicit_keys(&mut self, document: &Value) {
        self.has_value_policy = document.get("on_unsupported_value").is_some();
    }

    fn example() -> Value {
        json!({
            "host": "yb1.example.com,yb2.example.com",
            "user": "hermod",
            "password": "${env:DB_PASSWORD}",
            "dbname": "shop",
            "sslmode": "verify-full",
        })
    }
}

/// Writes messages to YugabyteDB tables.
///
/// # Durability
/// It confirms at the `durable` level: the server has acknowledged the commit that contains the
/// message.
pub struct YugabyteTables(SqlTableSink<PgSinkBackend>);

#[async_trait]
impl Sink for YugabyteTables {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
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
        self.0.close().await;
        Ok(())
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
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
impl SinkConnector for YugabyteTables {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "yugabyte",
        title: "YugabyteDB",
        summary: "Upserts messages into YugabyteDB tables. Not verified against a real YugabyteDB.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Transactional,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("PostgreSQL 15, not a real YugabyteDB");
    type Config = YugabyteOptions;

    async fn open(options: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        Self::open_in(options, cx, &SinkHost::default()).await
    }

    async fn open_in(
        options: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        let options = options.to_postgres();
        let timeout = Duration::from_millis(options.timeout_ms);
        let write_settings = options.table_write_settings()?;
        let mut backend = PgSinkBackend::from_options(&options, &write_settings)?;
        backend.is_yugabyte = true;
        Ok(Self(
            SqlTableSink::open(backend, write_settings, cx, host, timeout).await?,
        ))
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let options = options.to_postgres();
        let settings = PgConnectSettings::resolve(&options.connection_fields())?;
        check::probe(&settings, &options, &options.table_write_settings()?).await
    }

    fn terms(options: &Self::Config) -> SinkCapabilities {
        let write_settings = options.to_postgres().table_write_settings();
        write_settings.map_or_else(
            |_| SinkCapabilities::new(),
            |write_settings| write_settings.terms(),
        )
    }
}

impl PostgresOptions {
    /// Returns the write settings, even if all messages go to a single table as documents.
    pub(crate) fn table_write_settings(&self) -> Result<SqlWriteSettings, ConnectorError> {
        let route = TableNameTemplate::parse(&self.table)
            .map_err(|message| ConnectorError::new(hermod_sdk::ErrorKind::Internal, message))?;
        Ok(self.write_settings_for(route))
    }
}
