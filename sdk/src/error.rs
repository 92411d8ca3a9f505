//! Connector errors, and how the engine responds to them.

use std::{error::Error, time::Duration};

use crate::{ErrorCause, gap::GapDetails};

/// The kind of a connector error, which determines how the engine responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ErrorKind {
    /// The server is unreachable or down.
    Unavailable,
    /// The server is rate limiting requests.
    Throttled,
    /// A user must intervene: the server rejected the credentials, they lack a permission, or the
    /// configuration does not match the server. [`ConnectorError::denied`] marks the first two.
    Auth,
    /// The server rejected this data.
    Rejected,
    /// The data cannot be converted to the format the server requires.
    Invalid,
    /// Stored state, such as a source position or a committed offset, is unreadable. Continuing
    /// would lose or duplicate data.
    Corrupt,
    /// A newer owner holds the lease, so this one must stop.
    Fenced,
    /// A bug in Hermod.
    Internal,
}

/// How the engine responds to an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorPolicy {
    /// Pause, keep buffering, and retry with backoff indefinitely (or as limited by `on_outage`).
    Pause,
    /// Retry a limited number of times, then dead-letter the message.
    DeadLetter,
    /// Stop the workflow and report the error.
    Stop,
}

impl ErrorKind {
    /// A user must fix the credentials, the permissions or the configuration. This is
    /// [`Auth`](Self::Auth), under a name that also fits the last case.
    pub const ACTION_REQUIRED: Self = Self::Auth;

    /// All kinds.
    pub const ALL: [Self; 8] = [
        Self::Unavailable,
        Self::Throttled,
        Self::Auth,
        Self::Rejected,
        Self::Invalid,
        Self::Corrupt,
        Self::Fenced,
        Self::Internal,
    ];

    /// Returns how the engine responds to an error of this kind.
    pub const fn policy(self) -> ErrorPolicy {
        match self {
            Self::Unavailable | Self::Throttled | Self::Auth => ErrorPolicy::Pause,
            Self::Rejected | Self::Invalid => ErrorPolicy::DeadLetter,
            Self::Corrupt | Self::Fenced | Self::Internal => ErrorPolicy::Stop,
        }
    }

    /// Returns the name used in metrics and dead letters. Logs use [`ConnectorError::kind_name`].
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unavailable => "unavailable",
            Self::Throttled => "throttled",
            Self::Auth => "auth",
            Self::Rejected => "rejected",
            Self::Invalid => "invalid",
            Self::Corrupt => "corrupt",
            Self::Fenced => "fenced",
            Self::Internal => "internal",
        }
    }
}

/// How far a failed request got. It helps the engine to tell an outage from one failing message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RequestFailure {
    /// There was no connection, so the request's content is not the cause.
    NotSent,
    /// No response arrived in time. The server may have processed the request.
    TimedOut,
    /// The connection broke before the response was complete. The server may have processed the
    /// request.
    Interrupted,
    /// The server responded with an error.
    Answered,
}

/// An error from a connector. The message says what failed and where, and never contains a payload
/// or a secret.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct ConnectorError {
    kind: ErrorKind,
    message: String,
    retry_after: Option<Duration>,
    hint: Option<String>,
    gap: Option<Box<GapDetails>>,
    denied: bool,
    reopen: bool,
    request_failure: Option<RequestFailure>,
    cause: Option<ErrorCause>,
    #[source]
    source: Option<Box<dyn Error + Send + Sync>>,
}

impl ConnectorError {
    /// Creates an error of the given kind.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            retry_after: None,
            hint: None,
            gap: None,
            denied: false,
            reopen: false,
            request_failure: None,
            cause: None,
            source: None,
        }
    }

    /// Creates the error for a source that can no longer deliver everything after its position. The
    /// message should name the missing range. The workflow stops until a user decides how to
    /// continue.
    pub fn gap(message: impl Into<String>) -> Self {
        Self {
            gap: Some(Box::default()),
            ..Self::new(ErrorKind::Corrupt, message)
        }
    }

    /// Returns whether messages have been permanently lost.
    pub fn is_gap(&self) -> bool {
        self.gap.is_some()
    }

    /// Returns what is known about a gap.
    #[doc(hidden)]
    pub fn gap_details(&self) -> Option<&GapDetails> {
        self.gap.as_deref()
    }

    /// Adds to what is known about a gap. Other errors are unaffected.
    #[doc(hidden)]
    #[must_use]
    pub fn with_gap_details(mut self, edit: impl FnOnce(&mut GapDetails)) -> Self {
        if let Some(details) = &mut self.gap {
            edit(details);
        }
        self
    }

    /// Creates the request of a source to be opened again at its last position, as part of its
    /// normal operation. It is neither reported nor counted as a failure.
    pub fn reopen(reason: impl Into<String>) -> Self {
        Self {
            reopen: true,
            ..Self::new(ErrorKind::Unavailable, reason)
        }
    }

    /// Returns whether this is a request made with [`reopen`](Self::reopen).
    pub fn is_reopen(&self) -> bool {
        self.reopen
    }

    /// Marks an [`ErrorKind::Auth`] error as a rejection of credentials or permissions by a server
    /// or proxy. Without this mark, it is reported as a misconfiguration. Other kinds are
    /// unaffected.
    #[must_use]
    pub fn denied(self) -> Self {
        self.denied_if(true)
    }

    /// Applies [`denied`](Self::denied) if `is_denied` is true.
    #[must_use]
    pub fn denied_if(mut self, is_denied: bool) -> Self {
        self.denied |= is_denied && self.kind == ErrorKind::Auth;
        self
    }

    /// Returns whether this is an [`ErrorKind::Auth`] error that is marked as
    /// [`denied`](Self::denied), or has such an error among its causes.
    pub fn is_denied(&self) -> bool {
        let causes = std::iter::successors(self.source(), |&error| error.source());
        let mut causes = causes.filter_map(|error| error.downcast_ref::<Self>());
        self.kind == ErrorKind::Auth && (self.denied || causes.any(|cause| cause.denied))
    }

    /// Returns the name used in logs and statuses: the name of the kind, or `misconfigured` for an
    /// [`ErrorKind::Auth`] error that is not [`denied`](Self::denied).
    pub fn kind_name(&self) -> &'static str {
        if self.kind == ErrorKind::Auth && !self.is_denied() {
            return "misconfigured";
        }
        self.kind.name()
    }

    /// Creates an error with another message, keeping only the kind, the [`denied`](Self::denied)
    /// mark, the [`ErrorCause`] and the [`RequestFailure`].
    #[must_use]
    pub fn reworded(&self, message: impl Into<String>) -> Self {
        Self {
            request_failure: self.request_failure,
            cause: ErrorCause::of(self),
            ..Self::new(self.kind, message).denied_if(self.is_denied())
        }
    }

    /// States why the operation failed, where the kind and the source do not show it.
    #[must_use]
    pub fn with_cause(mut self, cause: impl Into<Option<ErrorCause>>) -> Self {
        self.cause = cause.into().or(self.cause);
        self
    }

    pub(crate) fn stated_cause(&self) -> Option<ErrorCause> {
        self.cause
    }

    /// Returns why the operation failed: as stated by this error or its sources, or else as far as
    /// its kind shows.
    pub fn likely_cause(&self) -> ErrorCause {
        if self.is_denied() {
            return ErrorCause::Denied;
        }
        if let Some(cause) = ErrorCause::of(self) {
            return cause;
        }

        match (self.kind, self.request_failure) {
            (ErrorKind::Unavailable, Some(RequestFailure::TimedOut)) => ErrorCause::TimedOut,
            (ErrorKind::Unavailable, Some(RequestFailure::Interrupted)) => {
                ErrorCause::ConnectionLost
            }
            (ErrorKind::Unavailable, _) => ErrorCause::Unavailable,
            (ErrorKind::Throttled, _) => ErrorCause::Throttled,
            (ErrorKind::Auth, _) => ErrorCause::Misconfigured,
            (ErrorKind::Rejected, _) => ErrorCause::Rejected,
            (ErrorKind::Invalid, _) => ErrorCause::Invalid,
            (ErrorKind::Corrupt, _) => ErrorCause::Corrupt,
            (ErrorKind::Fenced, _) => ErrorCause::Fenced,
            (ErrorKind::Internal, _) => ErrorCause::Internal,
        }
    }

    /// States how far the request got. Without this, the error is never blamed on a message.
    #[must_use]
    pub fn with_request_failure(mut self, failure: RequestFailure) -> Self {
        self.request_failure = Some(failure);
        self
    }

    /// Returns how far the request got, if the connector has stated it.
    pub fn request_failure(&self) -> Option<RequestFailure> {
        self.request_failure
    }

    /// Adds a suggested fix, such as a statement that can be copied. It is appended to the report.
    #[must_use]
    pub fn with_remedy(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Returns the suggested fix, if any.
    pub fn remedy(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    /// Sets the underlying cause.
    #[must_use]
    pub fn with_source(mut self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// Sets the retry delay that the server requested.
    #[must_use]
    pub fn with_retry_after(mut self, delay: Duration) -> Self {
        self.retry_after = Some(delay);
        self
    }

    /// Returns the kind.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns the retry delay that the server requested, if any.
    pub fn retry_after(&self) -> Option<Duration> {
        self.retry_after
    }

    /// Returns the message followed by its causes and the suggested fix, for logs and dead letters.
    pub fn report(&self) -> String {
        let mut text = self.message.clone();
        let mut cause = self.source();
        while let Some(error) = cause {
            let cause_text = error.to_string();
            if !text.contains(&cause_text) {
                text.push_str(": ");
                text.push_str(&cause_text);
            }
            cause = error.source();
        }
        if let Some(hint) = &self.hint {
            text.push_str(". To fix it: ");
            text.push_str(hint);
        }
        text
    }
}

impl From<crate::PositionError> for ConnectorError {
    fn from(error: crate::PositionError) -> Self {
        Self::new(ErrorKind::Corrupt, error.to_string()).with_source(error)
    }
}

impl From<crate::SecretError> for ConnectorError {
    fn from(error: crate::SecretError) -> Self {
        Self::new(ErrorKind::Auth, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_denied_errors_are_named_auth() {
        let auth = || ConnectorError::new(ErrorKind::Auth, "failed");
        assert_eq!(auth().kind_name(), "misconfigured");
        assert_eq!(auth().denied().kind_name(), "auth");
        let outage = ConnectorError::new(ErrorKind::Unavailable, "failed").denied();
        assert_eq!(outage.kind_name(), "unavailable");
        assert!(!auth().with_source(outage).is_denied());
    }

    #[test]
    fn denial_survives_wrapping_and_rewording() {
        let auth = || ConnectorError::new(ErrorKind::Auth, "failed");
        let wrapped = auth().with_source(auth().with_source(auth().denied()));
        assert!(wrapped.is_denied());
        assert!(wrapped.reworded("redacted").is_denied());
        assert!(!auth().reworded("redacted").is_denied());
    }
}
