//! Classifies SQLite errors.

use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind};

use crate::sink::error::{AmbiguousSqlError, SqlRowRejection, SqlTransactionError};

/// Classifies the error of a statement that writes to a table.
///
/// Source: SQLite, "Result and Error Codes".
pub(crate) fn classify_write_error(error: sqlx::Error) -> SqlTransactionError {
    let Some((code, text)) = code_and_message(&error) else {
        return SqlTransactionError::Other(connector_error(error));
    };
    let summary = match code {
        1555 | 2067 | 2579 => "the row violates a unique constraint",
        1299 => "the row violates a NOT NULL constraint",
        787 => "the change violates a foreign key constraint",
        275 => "the row violates a CHECK constraint",
        3091 | 20 => "a value is not valid for its column's type",
        1811 => "a trigger rejected the row",
        _ if code & 255 == 19 => "the row violates a table constraint",
        18 => "the row is too large",
        // A missing table, column or function, possibly inside a trigger.
        1 => {
            let rejection = SqlRowRejection {
                is_unique_violation: false,
                foreign_key: None,
                reason: "the statement fails for this row but not for others".to_owned(),
                ambiguous: Some(ambiguous_error(false, format!("SQLite error: {text}")).into()),
            };
            return SqlTransactionError::Rejected(rejection);
        }
        _ => return SqlTransactionError::Other(connector_error(error)),
    };
    // The text after `failed: ` names only tables, columns and constraints. A trigger's message is
    // arbitrary, so it is left out.
    // That of a STRICT table is `cannot store TEXT value in REAL column t.c`.
    let separator = if code == 3091 { " column " } else { "failed: " };
    let constraint = text.split_once(separator).filter(|_| code != 1811);
    let constraint =
        constraint.map_or(String::new(), |(_, constraint)| format!("`{constraint}`, "));
    let reason = format!("{summary} ({constraint}error {code})");
    SqlTransactionError::Rejected(SqlRowRejection {
        is_unique_violation: matches!(code, 1555 | 2067 | 2579),
        foreign_key: None,
        ambiguous: (code == 1811).then(|| ambiguous_error(true, reason.clone()).into()),
        reason,
    })
}

/// Converts the error of a DDL statement. It is `Rejected` if the table or its rows are the cause.
pub(crate) fn ddl_error(error: sqlx::Error) -> ConnectorError {
    match code_and_message(&error) {
        Some((code, text)) if matches!(code & 255, 1 | 19 | 20) => {
            let message = format!("SQLite error: {text} (error {code})");
            ConnectorError::new(ErrorKind::Rejected, message)
        }
        _ => connector_error(error),
    }
}

fn ambiguous_error(is_row_level: bool, message: String) -> AmbiguousSqlError {
    AmbiguousSqlError {
        is_row_level,
        null_column: None,
        kind: ErrorKind::ACTION_REQUIRED,
        is_denied: false,
        cause: None,
        affects_all_rows: false,
        remedy: None,
        message,
    }
}

/// Returns the extended result code and message of an error raised by SQLite itself.
fn code_and_message(error: &sqlx::Error) -> Option<(u32, String)> {
    let error = error.as_database_error()?;
    Some((error.code()?.parse().ok()?, error.message().to_owned()))
}

/// Converts an error that does not concern a particular row.
pub(crate) fn connector_error(error: sqlx::Error) -> ConnectorError {
    let Some((code, text)) = code_and_message(&error) else {
        let message = "cannot access the SQLite database";
        return ConnectorError::new(ErrorKind::Unavailable, message).with_source(error);
    };
    let (kind, hint) = match code & 255 {
        5 | 6 => (
            ErrorKind::Unavailable,
            "another process is writing to the file; the operation is retried automatically",
        ),
        8 => (
            ErrorKind::ACTION_REQUIRED,
            "give the user write permission on the file and its directory",
        ),
        11 | 26 => (
            ErrorKind::Corrupt,
            "the file is corrupt or is not a database. Restore a backup, or set `path` to a different file",
        ),
        13 => (
            ErrorKind::Unavailable,
            "free up disk space; the operation is retried automatically",
        ),
        14 => (
            ErrorKind::ACTION_REQUIRED,
            "check that the file and its directory exist and are accessible",
        ),
        1 => (
            ErrorKind::ACTION_REQUIRED,
            "correct the table definition or the configuration",
        ),
        _ => (
            ErrorKind::Unavailable,
            "the operation is retried automatically",
        ),
    };
    ConnectorError::new(kind, format!("SQLite error: {text} (error {code})"))
        .with_cause((code & 255 == 13).then_some(ErrorCause::NoSpace))
        .with_remedy(hint)
}
