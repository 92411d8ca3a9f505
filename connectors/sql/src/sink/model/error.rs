//! Transaction errors.

use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind};

use crate::name::SqlTableName;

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

impl SqlTransactionError {
    /// Creates the error for a row that the sink itself finds at fault.
    pub fn rejected(reason: String) -> Self {
        Self::Rejected(SqlRowRejection {
            is_unique_violation: false,
            foreign_key: None,
            reason,
            ambiguous: None,
        })
    }

    /// Creates the error for a change to a keyless table that finds no row to change (I12).
    pub fn no_matching_row(table: &SqlTableName) -> Self {
        Self::rejected(format!(
            "table `{table}` has no key, and none of its rows has the old values of the changed \
             row; snapshot the table again"
        ))
    }
}

/// The server's rejection of data that was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlRowRejection {
    /// Whether a primary key or other unique constraint was violated.
    pub is_unique_violation: bool,
    /// The name of the foreign key that was violated, if the database reports it.
    pub foreign_key: Option<String>,
    /// The reason, without any row values.
    pub reason: String,
    /// Set if the table rather than the row may be at fault.
    pub ambiguous: Option<Box<AmbiguousSqlError>>,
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
    /// The cause to report if the table is at fault.
    pub cause: Option<ErrorCause>,
    /// Whether the error itself shows that the table accepts no such change.
    pub affects_all_rows: bool,
    /// What fixes the table, unless the message says so.
    pub remedy: Option<String>,
}

/// A failure to write a row, for which its table is blamed.
#[derive(Debug)]
pub struct TableWriteFault {
    /// The error that pauses the sink.
    pub error: ConnectorError,
    /// The reason for rejecting the row instead.
    pub reason: String,
    /// Whether the row is ruled out as the cause.
    pub is_certain: bool,
}

impl AmbiguousSqlError {
    /// Creates the error for a required column that is never written.
    pub(crate) fn unmapped_column(column: &str) -> Self {
        Self {
            is_row_level: false,
            null_column: None,
            kind: ErrorKind::ACTION_REQUIRED,
            is_denied: false,
            cause: None,
            affects_all_rows: false,
            remedy: None,
            message: format!(
                "column `{column}` is NOT NULL and has no default, but the row has no value for it. \
                 Give it a default, or add it to `columns` if that is set"
            ),
        }
    }

    /// Returns the error that pauses the sink if the table is at fault.
    pub fn to_error(&self) -> ConnectorError {
        let error = ConnectorError::new(self.kind, &self.message)
            .denied_if(self.is_denied)
            .with_cause(self.cause);
        match &self.remedy {
            Some(remedy) => error.with_remedy(remedy.clone()),
            None => error,
        }
    }
}

impl From<ConnectorError> for SqlTransactionError {
    fn from(error: ConnectorError) -> Self {
        Self::Other(error)
    }
}
