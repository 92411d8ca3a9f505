//! The sink configuration that programs construct with a struct literal.
//!
//! Its set of fields is frozen. Newer options are in [`PostgresOptions`], into which it converts.

use std::path::PathBuf;

use hermod_sdk::{ConfigProblems, ConnectorConfig, OutputFormat, Secret};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::options::{PostgresOptions, default_create_table};
use crate::config::{
    default_application_name, default_connect_timeout_ms, default_port, default_timeout_ms,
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

/// Type of the `data` column when the table is created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PostgresDataType {
    /// Parsed JSON. Whitespace, key order and duplicate keys are not preserved; numbers are exact.
    #[default]
    Jsonb,
    /// JSON, stored as the original text.
    Json,
    /// UTF-8 text without null bytes.
    Text,
    /// Arbitrary bytes.
    Bytea,
}

impl PostgresDataType {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Jsonb => "jsonb",
            Self::Json => "json",
            Self::Text => "text",
            Self::Bytea => "bytea",
        }
    }
}

/// How messages are applied to the table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PostgresOperationMode {
    /// A delete removes the row with its key. Every other message inserts or replaces it.
    #[default]
    Auto,
    /// Rows are only inserted. Duplicate keys and deletes are rejected.
    Insert,
    /// Like `auto`, but deletes are rejected.
    Upsert,
}

/// A mapping from a message field to a column.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PostgresColumn {
    /// Dotted path into the JSON payload, or one of `$id`, `$key`, `$operation`, `$table`, `$payload`.
    pub source_field: String,
    /// Name of the column.
    pub target_column: String,
    /// Whether the column is part of the key used to replace and delete rows.
    #[serde(default)]
    pub is_primary_key: bool,
    /// SQL type of the column when the table is created.
    #[serde(default = "default_column_type")]
    pub data_type: String,
}

fn default_column_type() -> String {
    "text".to_owned()
}

/// Configuration of [`PostgresSink`](super::PostgresSink).
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PostgresSinkConfig {
    /// Connection string, as a URL (`postgres://user:password@host:5432/db`) or as libpq
    /// keyword/value pairs (`host=… user=…`). Use either this or `host` and its related fields.
    #[serde(default)]
    pub connection_string: Option<Secret>,
    /// Host name, IP address, or Unix socket directory. Defaults to `localhost`.
    #[serde(default)]
    pub host: Option<String>,
    /// Server port.
    #[serde(default = "default_port")]
    #[schemars(range(min = 1))]
    pub port: u16,
    /// User to connect as. Defaults to the operating system user that runs Hermod.
    #[serde(default)]
    pub user: Option<String>,
    /// The user's password.
    #[serde(default)]
    pub password: Option<Secret>,
    /// Database name. Defaults to the user name.
    #[serde(default)]
    pub dbname: Option<String>,
    /// TLS mode. Defaults to `prefer` unless the connection string sets it. Only `verify-full`
    /// protects against server impersonation.
    #[serde(default)]
    pub sslmode: Option<PostgresSslMode>,
    /// PEM file with the CA certificates used to verify the server, instead of the system trust
    /// store. Only applies with `sslmode: verify-full`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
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
    pub application_name: String,
    /// Timeout for writing one batch, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub timeout_ms: u64,
    /// Connection timeout, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub connect_timeout_ms: u64,
}

impl ConnectorConfig for PostgresSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        PostgresOptions::from(self.clone()).check(problems);
    }

    fn example() -> Value {
        PostgresOptions::example()
    }
}
