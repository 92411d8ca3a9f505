//! Reasons why a workflow component stops early.

/// Reason why a workflow component stopped early.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum StopReason {
    /// The component was asked to stop.
    #[error("cancelled")]
    Cancelled,
    /// The log is full; the operation can be retried.
    #[error("{error}")]
    Full { error: String },
    /// An error that needs attention.
    #[error("{error}")]
    Failed { error: String },
}

impl StopReason {
    pub(crate) fn failed(error: impl Into<String>) -> Self {
        Self::Failed {
            error: error.into(),
        }
    }
}
