//! The ways in which a workflow run and a drain can end.

/// How a workflow ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkflowOutcome {
    /// The source reached its end and every message was delivered.
    Completed,
    /// The workflow was stopped.
    Stopped,
    /// The workflow failed and needs attention.
    Failed {
        /// The error message.
        error: String,
    },
}

/// The result of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainOutcome {
    /// Messages that at least one sink has not confirmed. They remain in a file buffer or in a
    /// re-readable source.
    pub undelivered: u64,
}
