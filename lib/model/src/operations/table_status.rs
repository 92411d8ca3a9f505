//! What users see of a workflow's tables.

use hermod_sdk::TablePhase;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The status of one table of a workflow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableStatus {
    /// The table's qualified name at the source.
    pub name: String,
    /// How far the slowest sink has come with it. Absent if the source does not report its tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<TablePhase>,
    /// Number of rows of its latest snapshot that the slowest sink has written.
    pub rows_copied: u64,
    /// The database's estimate of its number of rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_estimated: Option<u64>,
    /// During a snapshot, the estimated share of its rows that the slowest sink has, from 0 to 99.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
    /// During a snapshot, the estimated time until the sinks have all its rows, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_left_ms: Option<u64>,
    /// Why a sink rejects all of its rows for now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused: Option<String>,
    /// Why the source leaves it out although it is selected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_captured: Option<String>,
    /// Number of inserts, updates and deletes read in the current run.
    pub changes: u64,
    /// How far the slowest sink is behind the source, in milliseconds. 0 if none of the table's
    /// changes is waiting.
    pub lag_ms: u64,
    /// Number of its changes that are open dead letters.
    pub dead_letters: u64,
    /// Number of values that sinks have rounded or set to NULL, as `on_unsupported_value` tells
    /// them to. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values_replaced: Option<u64>,
    /// Its latest schema change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_schema_change: Option<TableSchemaChange>,
    /// Its latest verification. With several sinks, one that found differences takes precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_verification: Option<TableVerification>,
    /// Why its copies may differ from it. Empty unless the table has diverged.
    pub divergences: Vec<TableDivergence>,
}

/// A schema change of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableSchemaChange {
    /// When it was read, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// What changed.
    pub detail: String,
    /// The columns that the change concerns, as far as they are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
}

impl TableSchemaChange {
    #[doc(hidden)]
    pub fn new(at_ms: u64, detail: &str, columns: Vec<String>) -> Self {
        Self {
            at_ms,
            detail: detail.to_owned(),
            columns,
        }
    }
}

/// The result of comparing a table with its copy in one sink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableVerification {
    /// ID of the sink.
    pub sink: String,
    /// Whether the copy was equal.
    pub outcome: VerificationVerdict,
    /// When the comparison started, in milliseconds since the Unix epoch.
    pub started_ms: u64,
    /// When it ended, in milliseconds since the Unix epoch.
    pub finished_ms: u64,
    /// Number of rows compared.
    pub rows: u64,
    /// Number of rows that differ.
    pub differences: u64,
}

impl TableVerification {
    /// Creates a result without row counts.
    pub fn new(
        sink: &str,
        outcome: VerificationVerdict,
        started_ms: u64,
        finished_ms: u64,
    ) -> Self {
        Self {
            sink: sink.to_owned(),
            outcome,
            started_ms,
            finished_ms,
            rows: 0,
            differences: 0,
        }
    }
}

/// Whether a verification found a copy equal to its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(extend("x-fallback" = "inconclusive"))]
pub enum VerificationVerdict {
    /// Every row and column is equal.
    Equal,
    /// Some rows differ.
    Different,
    /// No difference was found, but not everything could be compared.
    Inconclusive,
}

/// A reason why a copy may differ from its table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableDivergence {
    /// What detected it.
    pub cause: DivergenceCause,
    /// ID of the affected sink. Absent if any sink may be affected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sink: Option<String>,
    /// The latest explanation.
    pub reason: String,
    /// When it was first detected, in milliseconds since the Unix epoch.
    pub since_ms: u64,
    /// When it was last detected, in milliseconds since the Unix epoch.
    pub latest_ms: u64,
    /// Whether a snapshot is under way that will repair it.
    pub repairing: bool,
    /// What removes it, once the advice in `reason` has been followed. Absent if a node of version
    /// 0.2.0 runs the workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<DivergenceRemedy>,
}

impl TableDivergence {
    #[doc(hidden)]
    pub fn new(cause: DivergenceCause, sink: Option<&str>, reason: &str, at_ms: u64) -> Self {
        Self {
            cause,
            sink: sink.map(str::to_owned),
            reason: reason.to_owned(),
            since_ms: at_ms,
            latest_ms: at_ms,
            repairing: false,
            remedy: None,
        }
    }
}

/// What removes a divergence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DivergenceRemedy {
    /// A verification that repairs the rows that differ.
    Repair,
    /// A new snapshot of the table.
    Snapshot,
    /// Replaying the table's dead letters.
    Replay,
}

/// What detected a divergence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(extend("x-fallback" = "source"))]
pub enum DivergenceCause {
    /// The source cannot follow a change.
    Source,
    /// A sink cannot follow a change.
    Sink,
    /// A step cannot follow a change.
    Step,
    /// A change was skipped or discarded.
    Skipped,
    /// A dead letter was replayed after a later truncate or schema change.
    Replay,
    /// Changes are open dead letters.
    DeadLetters,
    /// A verification found differences.
    Verification,
    /// What the copy was built from has changed, or it may have missed or merged changes.
    Unverified,
}

impl DivergenceCause {
    /// Returns the remedy of a divergence that names none. A repair leaves the copy readable, so it
    /// is preferred wherever it suffices.
    #[doc(hidden)]
    pub fn usual_remedy(self) -> DivergenceRemedy {
        match self {
            Self::Source | Self::Sink | Self::Step => DivergenceRemedy::Snapshot,
            Self::DeadLetters => DivergenceRemedy::Replay,
            Self::Skipped | Self::Replay | Self::Verification | Self::Unverified => {
                DivergenceRemedy::Repair
            }
        }
    }
}

/// How many tables a workflow has, and how many of them have diverged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableSummary {
    /// Number of tables.
    pub count: u64,
    /// Number of diverged tables.
    pub diverged: u64,
    /// Names of the first few diverged tables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub diverged_names: Vec<String>,
}

impl TableSummary {
    /// Returns a phrase that names the diverged tables, if there are any.
    pub fn describe_divergence(&self) -> Option<String> {
        let names = self.diverged_names.join("`, `");
        let unnamed = self
            .diverged
            .saturating_sub(self.diverged_names.len() as u64);
        match (self.diverged, unnamed) {
            (0, _) => None,
            (1, _) => Some(format!("table `{names}` has diverged")),
            (_, 0) => Some(format!("tables `{names}` have diverged")),
            _ => Some(format!("tables `{names}` and {unnamed} more have diverged")),
        }
    }
}
