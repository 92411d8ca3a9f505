//! Configuration for the `clickhouse` sink.

use hermod_connectors_kit::connection::{
    access::{TlsSettings, check_transport},
    compression::RequestCompression,
    proxy::ProxySettings,
};
pub use hermod_connectors_kit::value::UnsupportedValuePolicy as ClickHouseUnsupportedValue;
use hermod_connectors_sql::{
    name::TableNameTemplate,
    sink::{SqlMapping, SqlNewColumn, config::infer_columns_edition},
};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, OutputFormat, SchemaChangePolicy,
    Secret,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use super::table_settings::{self, ClickHouseTableSettings};

/// Configuration for the `clickhouse` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClickHouseSinkConfig {
    /// The URL of the server's HTTP interface, usually on port 8123, or 8443 with TLS.
    #[schemars(title = "URL", example = "https://clickhouse.example.com:8443")]
    #[schemars(extend("x-role" = ["connection", "destination", "server_url"]))]
    pub url: String,
    /// User to connect as. Defaults to `default`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub username: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// The database for the target tables and the offset table `hermod_tokens`. Defaults to the one
    /// that `table` names, or else to `default`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["shared"]))]
    pub database: Option<String>,
    /// Target table, as `table` or `database.table`. The placeholders `{database}`, `{schema}` and
    /// `{table}` expand to a message's source, so that each source table gets its own target table.
    #[serde(default = "default_table")]
    #[schemars(extend("x-syntax" = TableNameTemplate::SYNTAX))]
    pub table: String,
    /// How messages map to columns: `auto` writes each payload field to the column of the same name,
    /// and `document` appends the payload to the `data` column. Defaults to `auto` for rows with
    /// column types and for an existing table with columns of its own, and to `document` otherwise.
    #[serde(default)]
    pub mapping: Option<SqlMapping>,
    /// Content of the `data` column: `payload` writes the payload unchanged, and `json` writes the
    /// whole message as a JSON object.
    #[serde(default)]
    #[schemars(title = "Document format", extend("x-advanced" = true))]
    pub format: OutputFormat,
    /// Whether to create target tables that do not exist.
    #[serde(default = "default_create_table")]
    #[schemars(title = "Create missing tables", extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub create_table: bool,
    /// Whether messages without column types, such as webhook payloads, create a missing table with a
    /// typed column for each field. That table then gets new and wider columns as the messages change.
    /// Only applies with `mapping: auto`. On by default since edition 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = infer_columns_edition()))]
    pub infer_columns: Option<bool>,
    /// The sort key, partitioning and column types of individual tables. They apply when the sink
    /// creates or rebuilds a table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(title = "Table settings", extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub tables: Vec<ClickHouseTableSettings>,
    /// Whether new columns are `Nullable` only if their source is, and arrays become `Array` columns
    /// instead of JSON text. On by default since edition 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = strict_types_edition()))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub strict_types: Option<bool>,
    /// Whether each table that follows changes gets a view of its current rows, named
    /// `TABLE__current`. On by default since edition 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-edition" = current_views_edition()))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub current_views: Option<bool>,
    /// How to handle a column that the target table lacks: `add` adds it, `ignore` drops its values,
    /// and `refuse` pauses the sink until a user adds it. For messages without column types, such as
    /// webhook payloads, `add` only logs a warning, and `refuse` makes the message a dead letter.
    #[serde(default)]
    #[schemars(title = "New columns", extend("x-advanced" = true))]
    pub on_new_column: SqlNewColumn,
    /// How to handle schema changes at the source: `follow` alters the target table, `stop` pauses
    /// the sink before it would have to, and `ignore` never alters an existing table.
    #[serde(default)]
    #[schemars(title = "Schema changes", extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_schema_change: SchemaChangePolicy,
    /// How to handle a value that its column cannot hold, such as a zero date or too many digits:
    /// `reject` makes the row a dead letter, `set_null` writes NULL, and `coerce` rounds excess
    /// digits and writes NULL for anything else.
    #[serde(default)]
    #[schemars(title = "Unsupported values", extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub on_unsupported_value: ClickHouseUnsupportedValue,
    /// Whether source tables to which `table` gives the same name share one target table, as shards
    /// do. Otherwise, all but the first get their database or schema as a prefix.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub merge_tables: bool,
    /// How inserts are compressed. Defaults to `zstd`, or to `none` for a loopback address.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub compression: Option<RequestCompression>,
    /// Timeout for one request, in milliseconds. It does not apply while a table is rewritten.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// Timeout for establishing a connection, including the TLS handshake, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 1, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
    /// TLS settings, for a custom CA or a client certificate.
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
}

fn strict_types_edition() -> Value {
    json!({
        "since": 2,
        "default": true,
        "effect": "new `NOT NULL` columns are not `Nullable`, and new array columns are `Array`s, in which NULL becomes an empty array",
    })
}

fn current_views_edition() -> Value {
    json!({
        "since": 2,
        "default": true,
        "effect": "each table that follows changes gets a view named `TABLE__current`",
    })
}

fn default_table() -> String {
    "{table}".to_owned()
}

fn default_create_table() -> bool {
    true
}

fn default_timeout_ms() -> u64 {
    60_000
}

fn default_connect_timeout_ms() -> u64 {
    10_000
}

impl ClickHouseSinkConfig {
    /// I10: the errors do not quote the value, which may contain a password.
    pub(super) fn parsed_url(&self) -> Result<Url, ConnectorError> {
        let problem = match Url::parse(&self.url) {
            Ok(url) if !url.username().is_empty() || url.password().is_some() => {
                "must not contain credentials. Use `username` and `password` instead"
            }
            Ok(url) if url.query().is_some() => {
                "must not have parameters. Use `database`, `username` and `password` instead"
            }
            Ok(url) if matches!(url.scheme(), "http" | "https") => return Ok(url),
            _ => "is not an HTTP URL. Use `http://host:8123` or `https://host:8443`",
        };
        Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, problem))
    }

    pub(super) fn route(&self) -> Result<TableNameTemplate, ConnectorError> {
        TableNameTemplate::parse(&self.table)
            .map_err(|problem| ConnectorError::new(ErrorKind::ACTION_REQUIRED, problem))
    }

    /// Returns the database of the offset table, and of targets whose name has none.
    pub(super) fn database_name(&self) -> String {
        self.database
            .clone()
            .filter(|database| !database.is_empty())
            .or_else(|| self.route().ok()?.schema().map(str::to_owned))
            .unwrap_or_else(|| "default".to_owned())
    }

    pub(super) fn infers_columns(&self) -> bool {
        self.infer_columns == Some(true) && self.mapping == Some(SqlMapping::Auto)
    }

    /// Returns whether each source table is meant to have a target of its own.
    pub(super) fn separates_tables(&self) -> bool {
        self.table.contains("{table") && !self.merge_tables
    }
}

impl ConnectorConfig for ClickHouseSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Err(error) = self.parsed_url() {
            problems.add("/url", error.to_string());
        }
        if let Err(error) = self.route() {
            problems.add("/table", error.to_string());
        }
        table_settings::check(&self.tables, problems);
        check_transport((self.tls.as_ref(), self.proxy.as_ref()), None, problems);
    }

    fn example() -> Value {
        json!({
            "url": "https://clickhouse.example.com:8443",
            "username": "hermod",
            "password": "${env:CLICKHOUSE_PASSWORD}",
            "database": "analytics",
        })
    }
}
