//! The dead-letter operations that the API needs from its node.

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::AuditEntryDraft;

use crate::platform::{
    DeadLetterActionResult, DeadLetterJob, DeadLetterJobOptions, DeadLetterQuery,
    DeadLetterSelection, PlatformError,
    extended::{ExtendedDeadLetter, ExtendedDeadLetterGroups, ExtendedDeadLetterPage},
};

/// Lists, replays and discards the dead letters of all nodes.
#[async_trait]
pub trait DeadLetterService: Send + Sync + 'static {
    /// Lists dead letters from all nodes. With `contains`, returns only those whose ID, key or
    /// payload contains that string.
    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: Option<&str>,
    ) -> Result<ExtendedDeadLetterPage, PlatformError>;

    /// Returns one dead letter with its message, or `None` if it does not exist.
    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<ExtendedDeadLetter>, PlatformError>;

    /// Returns the open dead letters of all nodes grouped by cause, for one workflow or for all.
    async fn dead_letter_groups(
        &self,
        workflow: Option<&str>,
    ) -> Result<ExtendedDeadLetterGroups, PlatformError>;

    /// Replays dead letters into their workflow as new messages.
    async fn replay(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError>;

    /// Replays one dead letter, optionally with a replacement payload.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Missing`] if it does not exist, [`PlatformErrorKind::Conflict`] if it
    /// is no longer open.
    ///
    /// [`PlatformErrorKind::Conflict`]: crate::platform::PlatformErrorKind::Conflict
    /// [`PlatformErrorKind::Missing`]: crate::platform::PlatformErrorKind::Missing
    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), PlatformError>;

    /// Discards dead letters.
    async fn discard(
        &self,
        workflow: &str,
        selection: &DeadLetterSelection,
    ) -> Result<DeadLetterActionResult, PlatformError>;

    /// Stores a job and `entry` in one transaction, then starts the job on this node. The job
    /// writes its own audit entry when it finishes.
    ///
    /// # Errors
    /// [`PlatformErrorKind::Conflict`] if this node is running too many jobs,
    /// [`PlatformErrorKind::Invalid`] if the job's program is invalid.
    ///
    /// [`PlatformErrorKind::Conflict`]: crate::platform::PlatformErrorKind::Conflict
    /// [`PlatformErrorKind::Invalid`]: crate::platform::PlatformErrorKind::Invalid
    async fn start_job(
        &self,
        job: &DeadLetterJob,
        options: &DeadLetterJobOptions,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError>;

    /// Cancels a job between two writes. Returns once the job has stored its progress, or after a
    /// few seconds.
    async fn cancel_job(&self, job: &DeadLetterJob) -> Result<(), PlatformError>;
}
