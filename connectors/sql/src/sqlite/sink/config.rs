//! Configuration for the `sqlite` sink.

use std::path::PathBuf;

use hermod_sdk::{
    ColumnKind, ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, OutputFormat,
    SchemaChangePolicy,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    name::TableNameTemplate,
    sink::{
        SqlApplyMode, SqlDelete, SqlHistory, SqlMapping, SqlNewColumn, SqlUnsupportedValue,
        SqlWiderKey,
        config::{SqlDialect, SqlWriteSettings, infer_columns_edition, wider_key_edition},
        history::check_history,
    },
};

/// Configuration for the `sqlite` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[schemars(rename = "SqliteOptions")]
pub struct SqliteSinkOptions {
    /// The path of the database file, which must be on a local disk.
    #[schemars(example = "/var/lib/shop/shop.db")]
    #[schemars(extend("x-role" = ["connection", "output_path"]))]
    pub path: PathBuf,
    /// The table to write to. `{schema}` and `{table}` are replaced with values from the message,
    /// so that each source table can have its own target table.
    #[serde(default = "default_table")]
    #[schemars(example = "{schema}_{table}")]
    #[schemars(extend("x-syntax" = TableNameTemplate::SYNTAX))]
    pub table: String,
    /// How messages are mapped to rows: `auto` writes each payload field to the column with the
    /// same name, and `document` writes the message ID to `id` and the payload to `data`. Defaults
    /// to `auto` if `table` contains a placeholder, otherwise `document`.
    #[serde(default)]
    pub mapping: Option<SqlMapping>,
    /// The encoding of the `data` column in `document` mapping: `payload` writes the payload
    /// unchanged, and `json` writes the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// Whether to create the file, the target tables and the `hermod_tokens` table if they do not
    /// exist. Target tables are created from the messages' row schemas.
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
    /// What to do when a row has a column that its table lacks: `add` adds the column, `ignore`
    /// discards its values, and `refuse` pauses the sink until the column is added manually.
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
    /// How deletes are applied: `delete`, `ignore`, or `mark`, which sets the row's `_deleted`
    /// column to 1. With any value other than `delete`, truncates at the source are not applied.
    #[serde(default)]
    pub on_delete: SqlDelete,
    /// How rows from a database are applied: `replica` accepts them in any order despite foreign keys
    /// and refuses tables with triggers, `replica_with_triggers` lets those fire, and `client` also
    /// checks all foreign keys. A sink that was saved without this key acts as a `client`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-new" = "replica", "x-new-since" = 2))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub apply_as: Option<SqlApplyMode>,
    /// Keeps row history (slowly changing dimensions, type 2). A change closes the current version
    /// of a row and inserts a new one, and a delete only closes it. Set to `{}` to use the default
    /// columns, `valid_from` and `valid_to`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<SqlHistory>,
    /// The timeout for writing one batch, in milliseconds. Up to half of it may be spent waiting
    /// for other writers of the file.
    #[serde(default = "default_timeout_ms")]
    #[schemars(range(min = 100, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    #[schemars(extend("x-role" = ["operational"]))]
    pub timeout_ms: u64,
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

impl SqliteSinkOptions {
    /// Creates options for the given file that write each source table to a table of the same name.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            table: default_table(),
            mapping: None,
            format: OutputFormat::default(),
            create_table: default_create_table(),
            infer_columns: None,
            primary_key: None,
            on_new_column: SqlNewColumn::default(),
            on_schema_change: SchemaChangePolicy::default(),
            on_unsupported_value: SqlUnsupportedValue::default(),
            merge_tables: false,
            on_wider_key: None,
            on_delete: SqlDelete::default(),
            apply_as: None,
            history: None,
            timeout_ms: default_timeout_ms(),
        }
    }

    pub(crate) fn write_settings(&self) -> Result<SqlWriteSettings, ConnectorError> {
        let route = TableNameTemplate::parse(&self.table);
        let route = route.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?;
        let default_mapping = SqlMapping::default_for(&route);
        Ok(SqlWriteSettings {
            route,
            mapping: self.mapping.unwrap_or(default_mapping),
            format: self.format,
            document_columns: SqlWriteSettings::document_table_columns(ColumnKind::Text, ""),
            create_table: self.create_table,
            infers_columns: self.infer_columns.unwrap_or_default(),
            primary_key: self.primary_key.clone(),
            new_column: self.on_new_column,
            on_schema_change: self.on_schema_change,
            on_unsupported_value: self.on_unsupported_value,
            // Its times are text, which has room for any digits.
            rounds_file_times: false,
            merge_tables: self.merge_tables,
            on_wider_key: self.on_wider_key.unwrap_or_default(),
            dialect: SqlDialect::Sqlite,
            on_delete: self.on_delete,
            apply_as: self.apply_as,
            rejects_deletes: false,
            insert_only: false,
            history: self.history.clone(),
        })
    }
}

impl ConnectorConfig for SqliteSinkOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        match TableNameTemplate::parse(&self.table) {
            Err(message) => problems.add("/table", message),
            Ok(route) if route.has_schema() => problems.add(
                "/table",
                "must not have a schema, because SQLite has none. Join the names with an \
                 underscore, as in `{schema}_{table}`",
            ),
            Ok(_) => {}
        }
        check_history(self.history.as_ref(), self.on_delete, problems);
        if self.path.as_os_str().is_empty() {
            problems.add("/path", "must specify a file");
        }
        if self
            .path
            .as_os_str()
            .as_encoded_bytes()
            .starts_with(b"file:")
        {
            problems.add("/path", "SQLite URIs are not supported. Use a plain path");
        }
    }

    fn example() -> Value {
        json!({"path": "/var/lib/shop/shop.db"})
    }
}
