//! Errors of the store as a whole. The rejection of a single operation is an
//! [`OperationOutcome`](crate::OperationOutcome), not an error.

use std::{error::Error, time::Duration};

/// The kind of a store error, which determines how the caller should respond.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StoreErrorKind {
    /// The call had no effect and can be retried shortly. There is no leader or quorum, or the
    /// database is busy.
    Unavailable,
    /// The call timed out and its outcome is unknown. A retry must be idempotent.
    Unknown,
    /// The call had no effect and will never succeed, because it is malformed or exceeds a limit.
    Invalid,
    /// The store has stopped or can no longer be trusted. The node shuts down.
    Stopped,
}

/// An error from the metadata store.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct StoreError {
    kind: StoreErrorKind,
    message: String,
    retry_after: Option<Duration>,
    #[source]
    source: Option<Box<dyn Error + Send + Sync>>,
}

impl StoreError {
    /// Creates an error. The message must not contain a document or a secret (I10).
    pub fn new(kind: StoreErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            retry_after: None,
            source: None,
        }
    }

    /// Creates an [`Unavailable`](StoreErrorKind::Unavailable) error with a retry delay.
    pub fn unavailable(message: impl Into<String>, retry_after: Duration) -> Self {
        Self {
            retry_after: Some(retry_after),
            ..Self::new(StoreErrorKind::Unavailable, message)
        }
    }

    /// Creates the error for a call to a closed store.
    pub(crate) fn closed() -> Self {
        Self::new(StoreErrorKind::Stopped, "the store is closed")
    }

    /// Sets the underlying cause.
    #[must_use]
    pub fn with_source(mut self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// Returns the error's kind.
    pub fn kind(&self) -> StoreErrorKind {
        self.kind
    }

    /// Returns how long to wait before retrying, if a retry can succeed.
    pub fn retry_after(&self) -> Option<Duration> {
        self.retry_after
    }
}
