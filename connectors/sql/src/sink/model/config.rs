//! Configuration shared by the SQL sinks.

pub use hermod_connectors_kit::value::UnsupportedValuePolicy as SqlUnsupportedValue;
use hermod_sdk::{
    Column, ColumnKind, OutputFormat, SchemaChangePolicy, SinkCapabilities, TableEventKind,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{history::SqlHistory, replica::SqlApplyMode};
use crate::name::TableNameTemplate;

/// Name of the soft-delete column.
pub(crate) const SOFT_DELETE_COLUMN: &str = "_deleted";

/// Returns the `x-edition` rule of the sinks' `infer_columns`.
pub fn infer_columns_edition() -> serde_json::Value {
    serde_json::json!({
        "since": 2,
        "default": true,
        "without": "columns",
        "effect": "with `mapping: auto`, messages without column types create a missing table instead of pausing the sink",
    })
}

/// Returns the `x-edition` rule of the sinks' `on_wider_key`.
pub fn wider_key_edition() -> serde_json::Value {
    serde_json::json!({
        "since": 3,
        "default": "refuse",
        "without": "columns",
        "effect": "a table in which a changed row could double is refused",
    })
}

/// What to do with a table whose key has more columns than its source's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SqlWiderKey {
    /// Write to it, with a warning unless the source sends old rows.
    #[default]
    Warn,
    /// Refuse it unless the source sends old rows.
    Refuse,
    /// Find its rows by the source's key, which must be unique in it.
    SourceKey,
}

/// How messages are mapped to table rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SqlMapping {
    /// Write each payload field to the column with the same name. Rows are identified by the
    /// table's key.
    Auto,
    /// Write the message ID to the `id` column and the payload to the `data` column.
    Document,
}

impl SqlMapping {
    /// Returns the mapping to use when none is configured: `document` for a single fixed table,
    /// otherwise `auto`.
    #[doc(hidden)]
    pub fn default_for(route: &TableNameTemplate) -> Self {
        if route.is_fixed() {
            Self::Document
        } else {
            Self::Auto
        }
    }
}

/// What to do when a row has a column that its table lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SqlNewColumn {
    /// Add the column to the table.
    #[default]
    Add,
    /// Discard the column's values.
    Ignore,
    /// Pause the sink until the column is added manually.
    Refuse,
}

/// How deletes are applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SqlDelete {
    /// Delete the row.
    #[default]
    Delete,
    /// Leave the row unchanged.
    Ignore,
    /// Keep the row and set its `_deleted` column to true.
    Mark,
}

/// The kind of database that a sink writes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlDialect {
    /// PostgreSQL or YugabyteDB.
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
}

/// Settings that control how messages become rows.
#[derive(Clone, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is an independent option"
)]
pub struct SqlWriteSettings {
    /// The kind of database.
    pub dialect: SqlDialect,
    /// How captured rows are applied. `None` is like `Client`, with a warning.
    pub apply_as: Option<SqlApplyMode>,
    /// Whether the source's schema changes are applied to existing tables.
    pub on_schema_change: SchemaChangePolicy,
    /// What to do with a value that its column cannot hold.
    pub on_unsupported_value: SqlUnsupportedValue,
    /// Whether the columns that were created for a file's times round them to microseconds. That is a
    /// default, which any `on_unsupported_value` replaces.
    pub rounds_file_times: bool,
    /// Whether source tables share a target if `route` gives them the same name.
    pub merge_tables: bool,
    /// What to do with a table whose key is wider than its source's.
    pub on_wider_key: SqlWiderKey,
    /// Selects the target table for each message.
    pub route: TableNameTemplate,
    /// How message fields map to columns.
    pub mapping: SqlMapping,
    /// Encoding of the `data` column in document mapping.
    pub format: OutputFormat,
    /// Columns of a document table.
    pub document_columns: Vec<Column>,
    /// Whether missing tables are created.
    pub create_table: bool,
    /// Whether messages without a row schema create a missing table, which then follows them.
    pub infers_columns: bool,
    /// The key fields of such a table. `None` selects `id`, if the first message has it.
    pub primary_key: Option<Vec<String>>,
    /// What to do with a field that has no column.
    pub new_column: SqlNewColumn,
    /// What to do with a delete.
    pub on_delete: SqlDelete,
    /// Whether deletes are rejected.
    pub rejects_deletes: bool,
    /// Whether rows are only ever inserted.
    pub insert_only: bool,
    /// Row history settings, if history is enabled.
    pub history: Option<SqlHistory>,
}

impl SqlWriteSettings {
    /// Returns the sink capabilities that follow from these settings.
    pub fn terms(&self) -> SinkCapabilities {
        let events: &[TableEventKind] = if self.mapping == SqlMapping::Auto {
            &[TableEventKind::Truncate, TableEventKind::SchemaChange]
        } else if self.supports_truncate() {
            &[TableEventKind::Truncate]
        } else {
            &[]
        };
        let capabilities = SinkCapabilities::new().supporting(events);
        let applies_deletes = self.on_delete == SqlDelete::Delete && !self.rejects_deletes;
        if self.history.is_some() {
            capabilities.with_history()
        } else if self.mapping == SqlMapping::Auto && applies_deletes && !self.insert_only {
            capabilities.replacing_rows()
        } else {
            capabilities
        }
    }

    /// Documents from several source tables may share one target table, with no way to tell which
    /// of them a truncate should remove. For mapped rows, the sink detects shared tables through
    /// their [`origins`](crate::sink::origins).
    fn supports_truncate(&self) -> bool {
        self.mapping == SqlMapping::Auto || self.route.has_table()
    }

    /// Returns whether a truncate at the source truncates the target table.
    pub(crate) fn applies_truncate(&self) -> bool {
        self.supports_truncate() && self.on_delete == SqlDelete::Delete
    }

    /// Returns whether a target table gets one row for each row of its source.
    pub(crate) fn copies_tables(&self) -> bool {
        self.mapping == SqlMapping::Auto && self.history.is_none() && !self.insert_only
    }

    /// Returns whether a new row is stored with its own columns and no others that the sink fills.
    pub fn stores_rows_unchanged(&self) -> bool {
        self.mapping == SqlMapping::Auto
            && self.history.is_none()
            && self.on_delete != SqlDelete::Mark
    }

    /// Returns whether captured rows are applied as by a replica.
    pub fn is_replica(&self) -> bool {
        self.copies_tables()
            && self
                .apply_as
                .is_some_and(|mode| mode != SqlApplyMode::Client)
    }

    /// Returns whether captured rows must fire no trigger.
    pub fn forbids_triggers(&self) -> bool {
        self.copies_tables() && self.apply_as == Some(SqlApplyMode::Replica)
    }

    /// Returns the fields that become the key of a table that is created from messages.
    pub(crate) fn inferred_key(&self) -> Vec<&str> {
        match &self.primary_key {
            Some(fields) => fields.iter().map(String::as_str).collect(),
            None if self.insert_only => Vec::new(),
            None => vec!["id"],
        }
    }

    /// Returns whether existing tables are left as they are.
    pub(crate) fn ignores_schema_changes(&self) -> bool {
        self.on_schema_change == SchemaChangePolicy::Ignore
    }

    /// Returns the columns of a document table, given the type of its `data` column.
    pub fn document_table_columns(kind: ColumnKind, native: &str) -> Vec<Column> {
        let mut id = Column::new("id", ColumnKind::Text);
        (id.key, id.nullable) = (true, false);
        let mut data = Column::new("data", kind);
        data.native = native.to_owned().into();
        vec![id, data]
    }
}
