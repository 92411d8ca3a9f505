//! Configuration for the `mysql` sink.

use std::path::PathBuf;

use hermod_connectors_kit::connection::{
    access::TlsSettings, identity::IdentitySettings, proxy::ProxySettings,
};
use hermod_connectors_sql::{
    name::TableNameTemplate,
    sink::{
        SqlApplyMode, SqlDelete, SqlHistory, SqlMapping, SqlNewColumn, SqlUnsupportedValue,
        SqlWiderKey,
        config::{SqlDialect, SqlWriteSettings, infer_columns_edition, wider_key_edition},
        history::check_history,
    },
};
use hermod_sdk::{
    ColumnKind, ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, OutputFormat,
    SchemaChangePolicy, Secret,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::config::{MysqlConnectOptions, MysqlTlsMode, check_server, parse_url, reader_config};

/// Configuration for the `mysql` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct MysqlOptions {
    /// The connection URL, in the form `mysql://user:password@host:3306/database`. Individual
    /// options override the corresponding parts of the URL.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "server_url"]))]
    pub connection_string: Option<Secret>,
    /// The host name, IP address, or Unix socket path of the server. Defaults to `localhost`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub host: Option<String>,
    /// The server port. Defaults to 3306.
    #[serde(default)]
    #[schemars(range(min = 1))]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub port: Option<u16>,
    /// The user to connect as. Defaults to `root`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub user: Option<String>,
    /// The user's password.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub password: Option<Secret>,
    /// Logs in with short-lived tokens instead of a password: IAM authentication of Amazon RDS or
    /// Cloud SQL, or Microsoft Entra ID. TLS is then required unless `sslmode` is `disable`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// The database that contains the target tables and the offset table `hermod_tokens`.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub dbname: Option<String>,
    /// The TLS mode. Defaults to `prefer` unless set in the connection string. Only `verify-full`
    /// protects against server impersonation.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub sslmode: Option<MysqlTlsMode>,
    /// Path to a PEM file of CA certificates used to verify the server, instead of the system trust
    /// store.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "tls_file"]))]
    pub sslrootcert: Option<PathBuf>,
    /// TLS settings: a client certificate, for users that authenticate with one, and CA
    /// certificates, which can also be set with `sslrootcert`.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub tls: Option<TlsSettings>,
    /// The proxy to connect through. If unset, Hermod connects directly and ignores proxy
    /// environment variables.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub proxy: Option<ProxySettings>,
    /// The table to write to, as `table` or `database.table`. `{schema}` and `{table}` are replaced
    /// with the message's source schema and table, so that each source table gets its own target
    /// table.
    #[serde(default = "default_table")]
    #[schemars(example = "shop.orders")]
    #[schemars(extend("x-syntax" = TableNameTemplate::SYNTAX))]
    pub table: String,
    /// How messages map to columns: `auto` writes each payload field to the column of the same
    /// name, and `document` writes the message ID to `id` and the payload to `data`. Defaults to
    /// `auto` if `table` contains a placeholder, and to `document` otherwise.
    #[serde(default)]
    pub mapping: Option<SqlMapping>,
    /// The content of the `data` column with `document` mapping: `payload` is the unmodified
    /// payload, and `json` is the entire message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// Whether to create missing tables from the row schema in the messages, as well as the offset
    /// table `hermod_tokens`.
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
    /// How to handle a column that is missing from the target table: `add` adds the column,
    /// `ignore` drops its values, and `refuse` waits until it is added manually.
    /// For messages without a row schema, such as webhook payloads, `add` only logs a warning unless
    /// `infer_columns` has created the table, and `refuse` makes the message a dead letter.
    #[serde(default)]
    pub on_new_column: SqlNewColumn,
    /// How to handle schema changes at the source: `follow` alters the target table, `stop` pauses
    /// the sink before it would have to, and `ignore` never alters an existing table. Only applies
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
    /// How to handle deletes: `delete` removes the row, `ignore` keeps it, and `mark` sets its
    /// `_deleted` column to true. Truncates are applied only with `delete`.
    #[serde(default)]
    pub on_delete: SqlDelete,
    /// How rows from a database are applied: `replica` accepts them in any order despite foreign keys
    /// and refuses tables with triggers, `replica_with_triggers` lets those fire, and `client` also
    /// checks all foreign keys. A sink that was saved without this key acts as a `client`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-new" = "replica", "x-new-since" = 2))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub apply_as: Option<SqlApplyMode>,
    /// Keeps the history of each row (slowly changing dimension, type 2). An update closes the
    /// current version of the row and inserts a new one, and a delete only closes it. Set to `{}`
    /// to use the default columns `valid_from` and `valid_to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<SqlHistory>,
    /// The timeout for writing a batch, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
    /// The timeout for connecting and for short queries, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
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

impl MysqlOptions {
    /// Creates a default configuration for a connection URL, which writes each source table to a
    /// table of the same name.
    pub fn new(connection_string: Secret) -> Self {
        Self {
            connection_string: Some(connection_string),
            host: None,
            port: None,
            user: None,
            password: None,
            identity: None,
            dbname: None,
            sslmode: None,
            sslrootcert: None,
            tls: None,
            proxy: None,
            table: default_table(),
            mapping: None,
            format: OutputFormat::default(),
            create_table: default_create_table(),
            infer_columns: None,
            primary_key: None,
            on_new_column: SqlNewColumn::default(),
            on_schema_change: SchemaChangePolicy::default(),
            on_unsupported_value: SqlUnsupportedValue::default(),
            has_value_policy: false,
            merge_tables: false,
            on_wider_key: None,
            on_delete: SqlDelete::default(),
            apply_as: None,
            history: None,
            timeout_ms: default_timeout_ms(),
            connect_timeout_ms: default_connect_timeout_ms(),
        }
    }

    /// Resolves secrets and loads the configured certificates.
    pub(crate) fn connect_options(&self) -> Result<MysqlConnectOptions, ConnectorError> {
        MysqlConnectOptions::from_config(&reader_config!(self))
    }

    pub(crate) fn write_settings(&self) -> Result<SqlWriteSettings, ConnectorError> {
        let route = TableNameTemplate::parse(&self.table);
        let route = route.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?;
        let default_mapping = SqlMapping::default_for(&route);
        let mut document_columns = SqlWriteSettings::document_table_columns(ColumnKind::Text, "");
        // MySQL requires a length limit for key columns.
        document_columns[0].size = Some(255);
        Ok(SqlWriteSettings {
            route,
            mapping: self.mapping.unwrap_or(default_mapping),
            format: self.format,
            document_columns,
            create_table: self.create_table,
            infers_columns: self.infer_columns.unwrap_or_default(),
            primary_key: self.primary_key.clone(),
            new_column: self.on_new_column,
            on_schema_change: self.on_schema_change,
            on_unsupported_value: self.on_unsupported_value,
            rounds_file_times: !self.has_value_policy
                && self.on_unsupported_value == SqlUnsupportedValue::Reject,
            merge_tables: self.merge_tables,
            on_wider_key: self.on_wider_key.unwrap_or_default(),
            dialect: SqlDialect::Mysql,
            on_delete: self.on_delete,
            apply_as: self.apply_as,
            rejects_deletes: false,
            insert_only: false,
            history: self.history.clone(),
        })
    }
}

impl ConnectorConfig for MysqlOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        check_server(&reader_config!(self), problems);
        if let Err(message) = TableNameTemplate::parse(&self.table) {
            problems.add("/table", message);
        }
        check_history(self.history.as_ref(), self.on_delete, problems);
        // A secret reference is resolved only when the connector opens.
        let text = self.connection_string.as_ref().and_then(Secret::literal);
        if let Some(Err(message)) = text.map(parse_url) {
            problems.add("/connection_string", message);
        }
    }

    fn record_explicit_keys(&mut self, document: &Value) {
        self.has_value_policy = document.get("on_unsupported_value").is_some();
    }

    fn example() -> Value {
        json!({
            "host": "db.example.com",
            "user": "hermod",
            "password": "${env:DB_PASSWORD}",
            "dbname": "shop",
            "sslmode": "verify-full",
        })
    }
}
