//! Types of the sink's column and write mode options.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
    /// SQL type of the column when the table is created. It does not alter an existing table.
    #[serde(default = "default_column_type")]
    pub data_type: String,
}

fn default_column_type() -> String {
    "text".to_owned()
}
