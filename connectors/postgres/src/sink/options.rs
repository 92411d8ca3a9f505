//! Configuration of the `postgres` sink.

use std::{collections::HashSet, path::PathBuf, time::Duration};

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
    tls_mode::PostgresTlsMode,
};
use hermod_sdk::{
    ColumnKind, ConfigProblems, ConnectorConfig, OutputFormat, SchemaChangePolicy, Secret,
};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::{PostgresColumn, PostgresDataType, PostgresOperationMode};
use crate::{
    config::{
        PgConnectionFields, default_application_name, default_connect_timeout_ms, default_port,
        default_timeout_ms,
    },
    name::{self, PgTableName},
};

/// How to write a column whose field is missing from a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum PostgresMissing {
    /// A new row gets the column's default, and an existing row keeps its value.
    Default,
    /// The column is set to NULL.
    #[default]
    Null,
}

/// How rows that come from a database are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum PostgresApplyMode {
    /// Skip triggers, rules and foreign keys, by setting `session_replication_role`.
    Replica,
    /// Check foreign keys and fire triggers, as for any other client.
    Client,
}

impl From<PostgresApplyMode> for SqlApplyMode {
    fn from(mode: PostgresApplyMode) -> Self {
        match mode {
            PostgresApplyMode::Replica => Self::Replica,
            PostgresApplyMode::Client => Self::Client,
        }
    }
}

/// Configuration of the `postgres` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PostgresOptions {
    /// Connection string, as a URL (`postgres://user:password@host:5432/db`) or as libpq
    /// keyword/value pairs (`host=… user=…`). Use either this or `host` and its related fields.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational", "server_url"]))]
    pub connection_string: Option<Secret>,
    /// Host name, IP address, or Unix socket directory. Defaults to `localhost`. Separate multiple
    /// hosts with commas; the first writable one is used.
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
    /// Logs in with short-lived tokens instead of a password: IAM authentication of Amazon RDS or
    /// Cloud SQL, or Microsoft Entra ID. TLS is then required unless `sslmode` is `disable`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["connection", "operational"]))]
    pub identity: Option<IdentitySettings>,
    /// Database name. Defaults to the user name.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub dbname: Option<String>,
    /// TLS mode. Defaults to `prefer` unless the connection string sets it. Only `verify-full`
    /// protects against server impersonation.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination", "operational"]))]
    pub sslmode: Option<PostgresTlsMode>,
    /// PEM file with the CA certificates used to verify the server, instead of the system trust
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
    /// Target table, as `table` or `schema.table`. Names are case-sensitive. Put double quotes
    /// around a name that contains a dot. The placeholders `{schema}` and `{table}` expand to a
    /// message's source schema and table, so that each source table gets its own target table.
    #[serde(default = "default_table")]
    #[schemars(example = "public.orders")]
    #[schemars(extend("x-syntax" = TableNameTemplate::SYNTAX))]
    pub table: String,
    /// How messages map to columns: `auto` writes each payload field to the column of the same
    /// name, and `document` writes the payload to the `data` column. Defaults to `auto` if `table`
    /// contains a placeholder, and to `document` otherwise. Ignored if `columns` is set.
    #[serde(default)]
    pub mapping: Option<SqlMapping>,
    /// How to handle a column that the target table lacks: `add` adds it, `ignore` drops its
    /// values, and `refuse` pauses the sink until a user adds it. Only applies with
    /// `mapping: auto`.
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
    pub(crate) has_value_policy: bool,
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
    /// `_deleted` column to true. With `ignore` or `mark`, a truncate at the source leaves the
    /// target table unchanged. Only applies with `mapping: auto`.
    #[serde(default)]
    pub on_delete: SqlDelete,
    /// How rows from a database are applied: `replica` skips the target's triggers and foreign keys,
    /// as logical replication does, and `client` lets them act. A sink that was saved without this key
    /// acts as a `client`. Only applies with `mapping: auto`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-new" = "replica", "x-new-since" = 2))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub apply_as: Option<PostgresApplyMode>,
    /// Whether to warn of each trigger that `apply_as: replica` skips. On by default, unless `hermod run`
    /// or `hermod copy` is given `apply_as`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true, "x-off-with" = "apply_as"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub warn_skipped_triggers: Option<bool>,
    /// Keeps the history of each row (slowly changing dimension, type 2). A change closes the row's
    /// current version and adds a new one; a delete only closes it. Set to `{}` to use the default
    /// columns `valid_from` and `valid_to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<SqlHistory>,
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
    /// Columns to write. If empty, the table has two columns: `id`, which holds the message ID and
    /// is the key, and `data`.
    #[serde(default)]
    pub columns: Vec<PostgresColumn>,
    /// How to handle a field in `columns` that is missing from a message: `default` uses the
    /// column's default for a new row and leaves an existing row's value unchanged, and `null`
    /// writes NULL in both cases. An explicit null always writes NULL.
    #[serde(default, deserialize_with = "missing")]
    #[schemars(with = "Option<PostgresMissing>", extend("x-new" = "default"))]
    pub missing: PostgresMissing,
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
    /// Timeout for connecting to one server, in milliseconds.
    #[serde(default = "default_connect_timeout_ms")]
    #[schemars(range(min = 100, max = 600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["shared", "operational"]))]
    pub connect_timeout_ms: u64,
    /// The number of connections that work on the tables of a `hermod copy`. One creates them and
    /// writes the small ones, while the others load large tables and build indexes. Defaults to 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 64), extend("x-advanced" = true))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub jobs: Option<u32>,
}

/// Maps each source table to a target table of the same name.
pub(crate) fn default_table() -> String {
    "{schema}.{table}".to_owned()
}

pub(crate) fn default_create_table() -> bool {
    true
}

/// In YAML, `missing: null` is the null value rather than a string.
fn missing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PostgresMissing, D::Error> {
    let value = Option::deserialize(deserializer)?;
    Ok(value.unwrap_or(PostgresMissing::Null))
}

impl PostgresOptions {
    /// Returns the default configuration for a table with the columns `id` and `data` on the local
    /// server.
    pub fn new(table: impl Into<String>) -> Self {
        Self {
            connection_string: None,
            host: None,
            port: default_port(),
            user: None,
            password: None,
            identity: None,
            dbname: None,
            sslmode: None,
            sslrootcert: None,
            tls: None,
            proxy: None,
            table: table.into(),
            mapping: None,
            on_new_column: SqlNewColumn::default(),
            on_schema_change: SchemaChangePolicy::default(),
            on_unsupported_value: SqlUnsupportedValue::default(),
            has_value_policy: false,
            merge_tables: false,
            on_wider_key: None,
            on_delete: SqlDelete::default(),
            apply_as: None,
            warn_skipped_triggers: None,
            history: None,
            format: OutputFormat::default(),
            data_type: PostgresDataType::default(),
            create_table: default_create_table(),
            infer_columns: None,
            primary_key: None,
            columns: Vec::new(),
            missing: PostgresMissing::Default,
            operation_mode: PostgresOperationMode::default(),
            application_name: default_application_name(),
            timeout_ms: default_timeout_ms(),
            connect_timeout_ms: default_connect_timeout_ms(),
            jobs: None,
        }
    }

    /// Returns the write settings if messages select their tables or fill columns by name, and
    /// `None` for a single table with configured columns.
    pub(crate) fn write_settings(&self) -> Option<SqlWriteSettings> {
        let route = TableNameTemplate::parse(&self.table).ok()?;
        let is_single_table =
            route.is_fixed() && self.mapping != Some(SqlMapping::Auto) && self.history.is_none();
        if is_single_table || !self.columns.is_empty() {
            return None;
        }
        Some(self.write_settings_for(route))
    }

    pub(crate) fn write_settings_for(&self, route: TableNameTemplate) -> SqlWriteSettings {
        let data_kind = match self.data_type {
            PostgresDataType::Jsonb | PostgresDataType::Json => ColumnKind::Json,
            PostgresDataType::Text => ColumnKind::Text,
            PostgresDataType::Bytea => ColumnKind::Bytes,
        };
        SqlWriteSettings {
            route,
            mapping: self.mapping.unwrap_or(SqlMapping::Auto),
            format: self.format,
            document_columns: SqlWriteSettings::document_table_columns(
                data_kind,
                self.data_type.name(),
            ),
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
            dialect: SqlDialect::Postgres,
            on_delete: self.on_delete,
            apply_as: self.apply_as.map(SqlApplyMode::from),
            rejects_deletes: self.operation_mode != PostgresOperationMode::Auto,
            insert_only: self.operation_mode == PostgresOperationMode::Insert,
            history: self.history.clone(),
        }
    }

    pub(crate) fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout_ms)
    }

    /// A stored document does not show whether its `apply_as` was chosen or filled in, so it warns.
    pub(crate) fn warns_of_triggers(&self) -> bool {
        self.warn_skipped_triggers.unwrap_or(true)
    }

    /// Returns the connection settings.
    pub(crate) fn connection_fields(&self) -> PgConnectionFields<'_> {
        PgConnectionFields {
            connection_string: self.connection_string.as_ref(),
            host: self.host.as_deref(),
            port: self.port,
            user: self.user.as_deref(),
            password: self.password.as_ref(),
            identity: self.identity.as_ref(),
            dbname: self.dbname.as_deref(),
            sslmode: self.sslmode,
            sslrootcert: self.sslrootcert.as_deref(),
            tls: self.tls.as_ref(),
            proxy: self.proxy.as_ref(),
            application_name: &self.application_name,
            timeout_ms: self.timeout_ms,
            connect_timeout_ms: self.connect_timeout_ms,
        }
    }
}

impl ConnectorConfig for PostgresOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.connection_fields().check(problems);
        match TableNameTemplate::parse(&self.table) {
            Err(message) => problems.add("/table", message),
            Ok(route) if !route.is_fixed() => {
                if !self.columns.is_empty() {
                    let message = "`columns` applies to a single table, but `table` contains placeholders. \
                     Remove `columns` to map each field to the column of the same name";
                    problems.add("/columns", message);
                }
            }
            Ok(_) => {
                if let Err(error) = self.table.parse::<PgTableName>() {
                    problems.add("/table", error.to_string());
                }
            }
        }
        if self.mapping.is_some() && !self.columns.is_empty() {
            problems.add(
                "/mapping",
                "cannot be combined with `columns`. Set only one of them",
            );
        }
        let supports_on_delete =
            TableNameTemplate::parse(&self.table).is_err() || self.write_settings().is_some();
        if self.on_delete != SqlDelete::Delete && !supports_on_delete {
            let message = "only applies when fields are mapped to columns by name, so this configuration \
             would still delete rows. Set `mapping: auto`, or remove it";
            problems.add("/on_delete", message);
        }
        check_history(self.history.as_ref(), self.on_delete, problems);
        if self.history.is_some() && !self.columns.is_empty() {
            let message = "requires fields to be mapped to columns by name. Remove `columns`, and rename \
             fields in a step before the sink";
            problems.add("/history", message);
        }
        if self.history.is_some() && self.operation_mode != PostgresOperationMode::Auto {
            problems.add(
                "/operation_mode",
                "cannot be combined with `history`, which determines how messages are applied. Remove it",
            );
        }
        let mut names = HashSet::new();
        for (index, column) in self.columns.iter().enumerate() {
            check_column(column, index, problems);
            if !names.insert(&column.target_column) {
                let message = format!(
                    "the column `{}` is mapped more than once",
                    column.target_column
                );
                problems.add(format!("/columns/{index}/target_column"), message);
            }
        }
        let keyless = !self.columns.iter().any(|column| column.is_primary_key);
        let needs_key = self.operation_mode != PostgresOperationMode::Insert;
        if !self.columns.is_empty() && keyless && needs_key {
            let message = "replacing rows requires a key. Mark the key columns with `is_primary_key`, or set \
             `operation_mode: insert`";
            problems.add("/columns", message);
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
            "table": "public.orders",
        })
    }
}

fn check_column(column: &PostgresColumn, index: usize, problems: &mut ConfigProblems) {
    const METADATA_FIELDS: [&str; 5] = ["$id", "$key", "$operation", "$table", "$payload"];
    let field = &column.source_field;
    if field.starts_with('$') && !METADATA_FIELDS.contains(&field.as_str()) {
        let message = format!("`{field}` is not one of `{}`", METADATA_FIELDS.join("`, `"));
        problems.add(format!("/columns/{index}/source_field"), message);
    }
    let name = &column.target_column;
    if name.is_empty() || name.contains('\0') {
        let message = "is not a valid column name";
        problems.add(format!("/columns/{index}/target_column"), message);
    }
    if let Err(error) = name::check_length(name) {
        problems.add(format!("/columns/{index}/target_column"), error.to_string());
    }
    if !is_type_name(&column.data_type) {
        let message = format!("`{}` is not a valid type name", column.data_type);
        problems.add(format!("/columns/{index}/data_type"), message);
    }
}

/// Returns whether `text` is only a type name, and so is safe to interpolate into a statement.
pub(crate) fn is_type_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| {
            c.is_ascii_alphanumeric() || matches!(c, '_' | ' ' | '(' | ')' | ',' | '[' | ']' | '.')
        })
}
