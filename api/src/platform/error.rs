//! Errors from platform operations.

use std::time::Duration;

/// The category of a platform error, which determines the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PlatformErrorKind {
    /// The resource does not exist. Maps to 404.
    Missing,
    /// The request conflicts with the current state. Maps to 409.
    Conflict,
    /// The request is invalid. Maps to 422.
    Invalid,
    /// Nothing was done, and the request can be retried shortly. Maps to 503.
    Unavailable,
    /// The outcome is unknown. Maps to 504.
    Unknown,
}

/// An error from a platform operation.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct PlatformError {
    /// The error category.
    pub kind: PlatformErrorKind,
    /// The message returned to the client. Never contains payloads or secrets (I10).
    pub message: String,
    /// How long to wait before retrying.
    pub retry_after: Option<Duration>,
}

impl PlatformError {
    /// Creates an error.
    pub fn new(kind: PlatformErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            retry_after: None,
        }
    }
}
