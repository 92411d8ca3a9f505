//! Transaction errors.

use hermod_sdk::{ConnectorError, ErrorKind};

/// The reason a transaction failed.
#[derive(Debug)]
pub enum SqlTransactionError {
    /// The server rejected some of the data. The transaction was rolled back.
    Rejected(SqlRowRejection),
    /// The rows need a different write strategy, or two writers deadlocked. The transaction was
    /// rolled back.
    NeedsFallback,
    /// Any other error.
    Other(ConnectorError),
}

/// The server's rejection of data that was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlRowRejection {
    /// Whether a primary key or other unique constraint was violated.
    pub is_unique_violation: bool,
    /// The reason, without any row values.
    pub reason: String,
    /// Set if the table rather than the row may be at fault.
    pub ambiguous: Option<AmbiguousSqlError>,
}

/// An error that may affect every row rather than only this one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmbiguousSqlError {
    /// Whether it looks like a row-level rejection, such as row-level security, an exception raised
    /// by a trigger or a missing partition, as opposed to a broken table or function.
    pub is_row_level: bool,
    /// The table and column of a NOT NULL violation, if that is the error.
    pub null_column: Option<(String, String)>,
    /// The error kind to report if the table is at fault.
    pub kind: ErrorKind,
    /// The error message.
    pub message: String,
    /// Whether the user lacks a privilege.
    pub is_denied: bool,
}

impl AmbiguousSqlError {
    /// Creates the error for a required column that is never written.
    pub(crate) fn unmapped_column(column: &str) -> Self {
        Self {
            is_row_level: false,
            null_column: None,
            kind: ErrorKind::ACTION_REQUIRED,
            is_denied: false,
            message: format!(
                "column `{column}` is NOT NULL, has no default and is not listed in `columns`; \
                 give it a default or add it to `columns`"
            ),
        }
    }

    /// Returns the error that pauses the sink if the table is at fault.
    pub fn to_error(&self) -> ConnectorError {
        ConnectorError::new(self.kind, &self.message).denied_if(self.is_denied)
    }
}

impl From<ConnectorError> for SqlTransactionError {
    fn from(error: ConnectorError) -> Self {
        Self::Other(error)
    }
}
