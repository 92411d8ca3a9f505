//! Status reports and commands for running sources.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{TableReport, Text};

/// The status of a running source.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SourceReport {
    /// The current phase, in a few words.
    pub phase: Text,
    /// Metrics for charts and alerts.
    pub gauges: Vec<SourceGauge>,
    /// Progress of the initial snapshot, while one is running.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub snapshot: Option<SnapshotProgress>,
    /// A condition that needs attention.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The captured tables, ordered by name. They are served on request, not with the status.
    #[serde(skip)]
    pub tables: Vec<TableReport>,
}

/// A metric of a running source.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SourceGauge {
    /// The metric name, in lowercase and ending in its unit, such as `retained_bytes`.
    pub name: Text,
    /// The current value.
    pub value: f64,
}

impl SourceGauge {
    /// Creates a gauge.
    pub fn new(name: impl Into<Text>, value: f64) -> Self {
        Self {
            name: name.into(),
            value,
        }
    }
}

/// Progress of an initial snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SnapshotProgress {
    /// Number of tables completed.
    pub tables_done: u64,
    /// Total number of tables.
    pub tables: u64,
    /// Number of rows copied.
    pub rows_done: u64,
    /// Estimated total number of rows.
    pub rows: u64,
    /// Start time, in milliseconds since the Unix epoch.
    pub began_ms: i64,
}

/// A command that a user can send to a running source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "command", rename_all = "snake_case")]
#[non_exhaustive]
pub enum SourceCommand {
    /// Re-snapshots tables while changes continue to stream.
    #[non_exhaustive]
    Snapshot {
        /// The tables, as `schema.table`. If empty, all tables are included.
        tables: Vec<Text>,
    },
    /// Reads rows again while changes continue to stream, and never overwrites a newer change. Emits
    /// each row that exists as a snapshot row, and a delete for each that does not.
    #[non_exhaustive]
    Repair {
        /// The table, as `schema.table`.
        table: Text,
        /// At most 1,000 keys, each with the key's columns as they would appear in a payload.
        keys: Vec<Map<String, Value>>,
    },
}

impl SourceCommand {
    /// Creates a command to re-snapshot tables.
    pub fn snapshot(tables: Vec<Text>) -> Self {
        Self::Snapshot { tables }
    }

    /// Creates a command to read rows again.
    pub fn repair(table: impl Into<Text>, keys: Vec<Map<String, Value>>) -> Self {
        let table = table.into();
        Self::Repair { table, keys }
    }

    /// Returns the command's name, for use in error messages.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Snapshot { .. } => "snapshot",
            Self::Repair { .. } => "repair",
        }
    }
}
