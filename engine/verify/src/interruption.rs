//! Why the comparison of a table stops early.

use hermod_sdk::{ConnectorError, ErrorKind};

#[derive(Debug)]
pub(crate) enum Interruption {
    /// A database returned an error. The comparison is retried from its last checkpoint.
    Failed(ConnectorError),
    /// The tables must be opened again, because they or the way to compare them have changed.
    Reopen,
    /// The table cannot be judged now, for the given reason.
    Inconclusive(String),
    /// The workflow keeps no copy that can be judged, for the given reason.
    Unverifiable(String),
}

impl From<ConnectorError> for Interruption {
    fn from(error: ConnectorError) -> Self {
        Self::Failed(error)
    }
}

impl Interruption {
    /// Returns whether a database rejected a value in a statement.
    pub(crate) fn is_rejection(&self) -> bool {
        matches!(self, Self::Failed(error) if error.kind() == ErrorKind::Rejected)
    }
}
