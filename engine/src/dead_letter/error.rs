//! Dead-letter queue errors.

use hermod_sdk::Text;

use crate::storage::log::LogError;

/// An error reading or updating dead letters.
#[derive(Debug, thiserror::Error)]
pub enum DeadLetterError {
    /// No dead letter has this sequence number, or it has been trimmed.
    #[error(
        "dead letter {seq} does not exist; the first retained is {first} and the next will be {next}"
    )]
    Missing {
        /// The requested sequence number.
        seq: u64,
        /// First retained sequence number.
        first: u64,
        /// Next sequence number to be assigned.
        next: u64,
    },
    /// The dead letter has already been replayed or discarded.
    #[error("dead letter {seq} has already been replayed or discarded")]
    Closed {
        /// Sequence number of the dead letter.
        seq: u64,
    },
    /// The dead letter is a placeholder for corrupt messages or for one too large for the log, so
    /// there is nothing to replay.
    #[error(
        "dead letter {seq} has no content to replay because the message was damaged or too \
         large for the write-ahead log. Repair the target from the source, then discard the dead \
         letter"
    )]
    Lost {
        /// Sequence number of the dead letter.
        seq: u64,
    },
    /// All of the dead letter's sinks have been removed from the workflow, so a replay would go
    /// nowhere.
    #[error(
        "dead letter {seq} belongs to sink `{sink}`, which is no longer in the workflow. \
         Restore the sink or discard the dead letter"
    )]
    NoSink {
        /// Sequence number of the dead letter.
        seq: u64,
        /// The sink that did not receive the message.
        sink: Text,
    },
    /// The record is corrupt. Adjacent records are not affected (I6).
    #[error("cannot read dead letter {seq}: {reason}")]
    Damaged {
        /// Sequence number of the dead letter.
        seq: u64,
        /// Description of the corruption.
        reason: String,
    },
    /// The workflow uses an in-memory buffer, so it must be running for a replay.
    #[error("workflow `{workflow}` buffers messages in memory. Start it to replay dead letters")]
    NeedsRunning {
        /// ID of the workflow.
        workflow: String,
    },
    /// The log rejected the write.
    #[error(transparent)]
    Log(#[from] LogError),
}
