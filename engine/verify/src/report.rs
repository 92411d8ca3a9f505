//! A verification and its results, as they are stored and served.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{SystemTime, UNIX_EPOCH},
};

use hermod_sdk::scan::RowKey;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Maximum number of differences that are listed for one table (I9).
const LISTED_MAX: usize = 2_000;

/// Precedes the part of a message that comes from a database or a connector, and may quote data.
const CAUSE: &str = "; the error was: ";

/// The name of a comparison that stands for all tables of a source.
pub(crate) const ALL_TABLES: &str = "*";

/// What to verify, and how.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields)]
#[non_exhaustive]
pub struct VerificationOptions {
    /// The source tables, as `table` or `schema.table`. If empty, all tables are verified.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000))]
    pub tables: Vec<String>,
    /// The IDs of the sinks. If empty, the tables of all sinks are verified.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub sinks: Vec<String>,
    /// Whether to copy the rows that differ again, and verify them afterward.
    #[serde(default)]
    pub repair: bool,
    /// Maximum number of rows compared per second. Unlimited if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100_000_000))]
    pub rows_per_second: Option<u64>,
    /// How long to wait for a sink that makes no progress, in seconds, before its tables are
    /// reported as inconclusive. Defaults to 60.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 86_400))]
    pub stall_timeout_seconds: Option<u64>,
}

/// The state of a verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum VerificationState {
    /// Tables are being compared.
    Running,
    /// Every table has an outcome.
    Done,
    /// A user cancelled it.
    Cancelled,
    /// It could not compare the tables.
    Failed,
}

/// The result of a verification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum VerificationOutcome {
    /// Every row of every selected table was compared, and equals its copy.
    Equal,
    /// At least one table differs from its copy.
    Different,
    /// No difference is known, but a table or a row could not be compared.
    Inconclusive,
}

/// A comparison of a workflow's tables with their copies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Verification {
    /// Verification ID.
    pub id: String,
    /// Workflow ID.
    pub workflow: String,
    /// Current state.
    pub state: VerificationState,
    /// The result. Absent unless the state is `done`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<VerificationOutcome>,
    /// What is verified, and how.
    pub options: VerificationOptions,
    /// The user who started it, or `schedule`.
    pub by: String,
    /// The node that runs it. Absent until one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Start time, in milliseconds since the Unix epoch.
    pub started_ms: u64,
    /// End time, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// What it is doing or waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Number of source rows compared.
    pub rows: u64,
    /// Number of rows that differ.
    pub differences: u64,
    /// Number of rows that differed and were repaired.
    pub repaired: u64,
    /// One entry for each source table and sink.
    pub tables: Vec<TableComparison>,
}

impl Verification {
    /// Creates a verification that has yet to list its tables.
    pub fn new(id: String, workflow: &str, options: VerificationOptions, by: &str) -> Self {
        Self {
            id,
            workflow: workflow.to_owned(),
            state: VerificationState::Running,
            outcome: None,
            options,
            by: by.to_owned(),
            node: None,
            started_ms: now_ms(),
            ended_ms: None,
            activity: None,
            message: None,
            rows: 0,
            differences: 0,
            repaired: 0,
            tables: Vec::new(),
        }
    }

    /// Ends the verification. `message` says why it failed.
    pub fn end(&mut self, state: VerificationState, message: Option<String>) {
        let has = |outcome| self.tables.iter().any(|table| table.outcome == outcome);
        let outcome = if has(TableOutcome::Different) {
            VerificationOutcome::Different
        } else if has(TableOutcome::Equal) && self.tables.iter().all(|table| self.is_proven(table))
        {
            VerificationOutcome::Equal
        } else {
            VerificationOutcome::Inconclusive
        };
        self.outcome = (state == VerificationState::Done).then_some(outcome);
        (self.state, self.message) = (state, message);
        (self.activity, self.ended_ms) = (None, Some(now_ms()));
    }

    /// I12: a table may be skipped in one sink only if another has an equal copy of it.
    fn is_proven(&self, table: &TableComparison) -> bool {
        match table.outcome {
            TableOutcome::Equal => true,
            TableOutcome::Skipped => self.tables.iter().any(|other| {
                other.outcome == TableOutcome::Equal
                    && other.source == table.source
                    && (other.table == table.table || table.table == ALL_TABLES)
            }),
            _ => false,
        }
    }

    /// Removes the checkpoints, which are of no use to a reader.
    pub fn hide_checkpoints(&mut self) {
        for table in &mut self.tables {
            table.resume = None;
        }
    }

    /// Removes everything that may hold the data of a row (I10).
    pub fn hide_data(&mut self) {
        let remove_cause =
            |text: &mut String| text.truncate(text.find(CAUSE).unwrap_or(text.len()));
        self.hide_checkpoints();
        self.message.iter_mut().for_each(remove_cause);
        for table in &mut self.tables {
            table.differences.clear();
            let texts = table.message.iter_mut().chain(&mut table.notes);
            texts.for_each(remove_cause);
        }
    }
}

/// The outcome of comparing one table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TableOutcome {
    /// Its turn has not come.
    #[default]
    Pending,
    /// It is being compared.
    Running,
    /// The copy equals it, apart from any unchecked columns.
    Equal,
    /// The copy differs from it.
    Different,
    /// It could not be compared this time.
    Inconclusive,
    /// The workflow does not keep a copy of it that can be verified.
    Skipped,
}

/// The comparison of one source table with its copy in one sink.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TableComparison {
    /// The source table, as `schema.table`. `*` stands for all tables of a source.
    pub table: String,
    /// Source ID.
    pub source: String,
    /// Sink ID.
    pub sink: String,
    /// The target table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The outcome so far.
    pub outcome: TableOutcome,
    /// Number of source rows compared.
    pub rows: u64,
    /// The database's estimate of the number of source rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_estimated: Option<u64>,
    /// Number of rows with other values in the copy.
    pub changed: u64,
    /// Number of rows that the copy lacks.
    pub missing: u64,
    /// Number of rows that only the copy has.
    pub extra: u64,
    /// Number of rows that differed and were repaired. After a new snapshot, all rows count.
    pub repaired: u64,
    /// Number of rows that were not judged because the workflow kept rewriting them.
    pub in_flight: u64,
    /// The columns that were not compared.
    pub unchecked_columns: Vec<UncheckedColumn>,
    /// Anything else that limits the comparison.
    pub notes: Vec<String>,
    /// Why the table was skipped or the comparison did not finish, or how the table as a whole
    /// differs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Up to 2,000 of the rows that differ. Requires the Editor role.
    pub differences: Vec<RowDifference>,
    /// Start time, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_ms: Option<u64>,
    /// End time, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// Where an interrupted comparison continues. It holds a key, and is never served (I10).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub resume: Option<ResumePoint>,
}

impl TableComparison {
    /// Returns the number of rows that differ.
    pub fn difference_count(&self) -> u64 {
        self.changed + self.missing + self.extra
    }

    /// Returns whether the comparison has ended.
    pub fn has_ended(&self) -> bool {
        !matches!(self.outcome, TableOutcome::Pending | TableOutcome::Running)
    }

    /// Records a difference that affects `rows` identical rows.
    pub(crate) fn add_difference(&mut self, difference: RowDifference, rows: u64) {
        match difference.kind {
            DifferenceKind::Changed => self.changed += rows,
            DifferenceKind::Missing => self.missing += rows,
            DifferenceKind::Extra => self.extra += rows,
        }
        if self.differences.len() < LISTED_MAX {
            self.differences.push(difference);
        }
    }

    pub(crate) fn add_note(&mut self, note: impl Into<String>) {
        let note = note.into();
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }
}

/// A column that was not compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct UncheckedColumn {
    /// Its name.
    pub column: String,
    /// Why it cannot be judged.
    pub reason: String,
}

/// How a row differs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DifferenceKind {
    /// The copy has other values.
    Changed,
    /// The copy lacks the row.
    Missing,
    /// Only the copy has the row.
    Extra,
}

/// A row that differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct RowDifference {
    /// How it differs.
    pub kind: DifferenceKind,
    /// Its key or, if the table has none, its first columns.
    pub key: Map<String, Value>,
    /// The columns that differ, if the kind is `changed`.
    pub columns: Vec<ColumnDifference>,
}

/// A column in which a row differs. Values are JSON text, cut off after 100 bytes, and are given
/// only for the first few columns of a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ColumnDifference {
    /// Its name in the copy.
    pub column: String,
    /// The source's value after the workflow's steps, including any masking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The copy's value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actual: Option<String>,
}

/// The point up to which a table's results are final.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ResumePoint {
    /// The key's columns and the method of comparison. With any other, the table starts over.
    pub(crate) method: String,
    /// Whether all source rows are done, and the target is being searched for extra rows.
    pub(crate) in_target: bool,
    /// The last key that is done.
    pub(crate) after: Option<RowKey>,
    /// Number of source rows that are done.
    pub(crate) rows: u64,
    /// Whether a repair has already requested a snapshot of the table.
    pub(crate) is_resnapshotted: bool,
}

/// A verification that one thread advances while others watch it. Every state is a checkpoint from
/// which it can be resumed.
#[derive(Clone, Debug)]
pub struct SharedVerification(Arc<Mutex<Verification>>);

impl SharedVerification {
    /// Shares a new or interrupted verification.
    pub fn new(verification: Verification) -> Self {
        Self(Arc::new(Mutex::new(verification)))
    }

    /// Returns the current state.
    pub fn snapshot(&self) -> Verification {
        let mut verification = self.update(|verification| verification.clone());
        let tables = &verification.tables;
        let total = |count: fn(&TableComparison) -> u64| tables.iter().map(count).sum::<u64>();
        verification.rows = total(|table| table.rows);
        verification.differences = total(TableComparison::difference_count);
        verification.repaired = total(|table| table.repaired);
        verification
    }

    pub(crate) fn update<T>(&self, change: impl FnOnce(&mut Verification) -> T) -> T {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn set_activity(&self, activity: String) {
        self.update(|verification| verification.activity = Some(activity));
    }
}

/// Returns the message for a failure whose cause only Editors may see.
pub(crate) fn with_cause(failure: &str, cause: &str) -> String {
    format!("{failure}{CAUSE}{cause}")
}

pub(crate) fn now_ms() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    since_epoch.unwrap_or_default().as_millis() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i12_table_that_is_skipped_in_every_sink_is_inconclusive() {
        for (source, table, expected) in [
            ("db", "orders", VerificationOutcome::Equal),
            ("db", ALL_TABLES, VerificationOutcome::Equal),
            ("db", "items", VerificationOutcome::Inconclusive),
            ("other", ALL_TABLES, VerificationOutcome::Inconclusive),
        ] {
            let comparison = |source: &str, table: &str, outcome| TableComparison {
                source: source.to_owned(),
                table: table.to_owned(),
                outcome,
                ..TableComparison::default()
            };
            let options = VerificationOptions::default();
            let mut verification = Verification::new("v".to_owned(), "w", options, "me");
            verification.tables = vec![
                comparison("db", "orders", TableOutcome::Equal),
                comparison(source, table, TableOutcome::Skipped),
            ];

            verification.end(VerificationState::Done, None);
            assert_eq!(verification.outcome, Some(expected), "{source} {table}");
        }
    }
}
