//! What a job tells its caller while it runs. Warnings go to the log.

use hermod_engine::WorkflowPlan;
use hermod_host::{
    client::ClientSecret,
    error::CommandError,
    single_workflow::{RunObserver, RunSummary},
};
use hermod_migration::{ObjectName, ObjectRemark};

use super::{outcome::CopyVerdict, verification::VerificationObserver};

/// Follows a job for the user.
pub trait CopyObserver: Send + Sync {
    fn report(&self, event: CopyEvent<'_>);

    /// Called when the rows begin to move.
    fn observe_transfer(&self, plan: &WorkflowPlan) -> RunObserver;

    /// Called when a comparison of rows begins.
    fn observe_verification(&self) -> VerificationObserver;

    /// Returns `None` if there is nobody to ask.
    fn ask_password(&self, server: &str) -> Result<Option<ClientSecret>, CommandError>;
}

/// A step or a finding of a job. Sources and targets are named without their passwords.
pub enum CopyEvent<'a> {
    // Preparation.
    Downloading(String),
    ReadingFiles(usize),
    TriggersNotBypassed,
    TargetsQualified { template: String },
    TableSkipped { reason: String },
    QueriesNeedFinal,
    FormulasGuarded,
    SchemaOmitted(&'a [ObjectRemark]),

    // The transfer.
    Starting { from: String, to: String },
    Resuming { from: String, to: String },
    AlreadyComplete,
    SourceEmpty,
    Following,
    CuttingOver,
    WaitingFor(String),
    CaughtUp,
    StoppedWithoutLag,
    Stopped { was_replacing: bool },
    TransferEnded(&'a RunSummary),
    SequencesAdvanced(u64),
    Uploading(String),
    NotReplaced(String),
    TableWithoutRows(String),
    Removed(String),

    // Verification.
    VerifyingAfterResume,
    VerifyingShortTarget,
    EarlierRowsUnchecked,
    TableInDoubt { reason: String },
    Repairing(Vec<String>),
    Verified(&'a CopyVerdict),

    // The schema of a migration.
    CreatingTables,
    BuildingIndexes,
    AddingConstraints,
    Creating(&'a ObjectName),
    CastsMayBeWidened,
    ConstraintsPending,
}
