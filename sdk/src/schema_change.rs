//! What a [schema change event](crate::TableEvent::SchemaChange) tells a sink besides the new schema.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Text;

/// What a connector does when a table's schema changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SchemaChangePolicy {
    /// Apply what is safe, and re-snapshot the table where that is the only way.
    #[default]
    Follow,
    /// Stop before the change, and say what it is.
    Stop,
    /// Continue without following it. The table is marked as diverged if its copy can now differ.
    Ignore,
}

/// A change that a target can apply to the rows it already has. Changes of a column's type or of the
/// key are evident from the new schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
#[non_exhaustive]
pub enum ColumnChange {
    /// A column was added.
    Added {
        /// Its name.
        column: Text,
        /// The value that all existing rows have, as it would appear in a payload.
        value: Value,
    },
    /// A column was renamed.
    Renamed {
        /// Its previous name.
        from: Text,
        /// Its new name.
        to: Text,
    },
    /// A column was dropped. Targets keep it.
    Dropped {
        /// Its name.
        column: Text,
    },
}

/// The parts of a table's definition that a migration copies in addition to its columns and key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TableDefinition {
    /// Secondary indexes on plain columns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub indexes: Vec<IndexDefinition>,
    /// Column defaults, with the name of their column.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub defaults: Vec<(Text, ColumnDefault)>,
}

/// A secondary index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct IndexDefinition {
    /// Its name at the source.
    pub name: Text,
    /// Its columns, in index order.
    pub columns: Vec<Text>,
    /// Whether it is unique.
    pub unique: bool,
}

impl IndexDefinition {
    /// Creates an index definition.
    pub fn new(name: impl Into<Text>, columns: Vec<Text>, unique: bool) -> Self {
        let name = name.into();
        Self {
            name,
            columns,
            unique,
        }
    }
}

/// A column's default. It is never SQL text, so a source cannot make a target run a statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ColumnDefault {
    /// A constant, as it would appear in a payload.
    Constant(Value),
    /// The current date or time, depending on the column's type.
    Now,
    /// A random UUID.
    RandomUuid,
    /// The next value of a sequence or an auto-increment counter.
    Sequence {
        /// The value that the source would assign next.
        next: u64,
    },
}
