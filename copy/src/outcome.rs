//! How a job has ended.

use hermod_host::{
    error::CommandError,
    process::signals::ShutdownSignal,
    single_workflow::{RunEnd, RunSummary},
};
use hermod_migration::{ObjectRemark, SchemaComparison, StepFailure};
use hermod_verify::{Verification, VerificationOutcome};
use serde::Serialize;

use super::{
    MigrationFlags,
    error::{details, failed},
};

/// The result of a job that got as far as its rows.
pub struct CopyOutcome {
    pub summary: RunSummary,
    /// An error if a row, a table or a constraint is missing.
    pub end: Result<RunEnd, CommandError>,
    pub verdict: Option<CopyVerdict>,
    pub schema: SchemaOutcome,
}

/// The result of comparing the target with the source.
pub enum CopyVerdict {
    /// Both sides are databases.
    Rows(Box<Verification>),
    Counts(CountComparison),
    Failed(CommandError),
}

impl CopyVerdict {
    /// Returns `None` if the comparison was canceled.
    pub fn outcome(&self) -> Option<VerificationOutcome> {
        match self {
            Self::Rows(verification) => verification.outcome,
            Self::Counts(counts) => Some(counts.outcome),
            Self::Failed(_) => Some(VerificationOutcome::Inconclusive),
        }
    }

    pub(crate) fn is_equal(&self) -> bool {
        self.outcome() == Some(VerificationOutcome::Equal)
    }
}

#[derive(Serialize)]
pub struct CountComparison {
    pub outcome: VerificationOutcome,
    pub source_rows: u64,
    pub target_rows: u64,
    /// What the target had before the copy.
    pub rows_before: u64,
    /// Whether rows with the same key can explain a shortfall.
    #[serde(skip)]
    pub is_merged: bool,
}

/// What has become of the source's schema.
pub enum SchemaOutcome {
    /// Only rows were copied, without these objects.
    Omitted(Vec<ObjectRemark>),
    Interrupted(ShutdownSignal),
    Migrated(Box<SchemaReport>),
}

/// The schema of a target whose last stage has run.
pub struct SchemaReport {
    pub comparison: SchemaComparison,
    pub left_out: Vec<ObjectRemark>,
    pub changed: Vec<ObjectRemark>,
    pub flags: MigrationFlags,
    pub(crate) failures: Vec<StepFailure>,
    /// Those of `left_out` that only the target's answer has revealed.
    pub(crate) refused: Vec<ObjectRemark>,
}

impl SchemaReport {
    pub(crate) fn ensure_strictness(&self) -> Result<(), CommandError> {
        if self.flags.strict && !self.left_out.is_empty() {
            return Err(failed(
                "the rows are copied, but objects were left out, which `--strict` does not allow",
            )
            .with_hint("fix the cause of each, and migrate again with `--replace`"));
        }
        Ok(())
    }

    /// Fails if a statement is left to run.
    pub(crate) fn ensure_complete(&self) -> Result<(), CommandError> {
        if self.failures.is_empty() {
            return Ok(());
        }
        Err(failed("the rows are copied, but the schema is incomplete")
            .with_details(details(self.failures.iter().map(ToString::to_string)))
            .with_hint(
                "fix the cause and run the command again, without `--replace`. If rows are at \
                 fault, correct them on both sides",
            ))
    }
}
