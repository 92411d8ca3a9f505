//! Classification of PostgreSQL errors.

pub(crate) mod hints;

use std::time::Duration;

use hermod_connectors_kit::connection::handshake::network_cause;
use hermod_connectors_sql::sink::{
    error::{AmbiguousSqlError, SqlRowRejection, SqlTransactionError},
    table::SqlTargetTable,
};
use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind};
use tokio_postgres::error::{DbError, SqlState};

use super::name::quoted;
use hints::hint_for;

/// The cause of an error, as far as its SQLSTATE indicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PgErrorCause {
    /// A row's data. Retrying the same data fails again.
    Row,
    /// A row, provided that other rows succeed; see [`AmbiguousSqlError::is_row_level`].
    LikelyRow,
    /// The table, unless other rows succeed.
    Table,
    /// The server or the network. The operation is retried.
    Server,
}

/// Classifies a driver error by what it means for the transaction.
pub(crate) fn transaction_error(error: tokio_postgres::Error) -> SqlTransactionError {
    let Some(db) = error.as_db_error() else {
        return SqlTransactionError::Other(connector_error(error));
    };
    if *db.code() == SqlState::T_R_DEADLOCK_DETECTED && !is_raised(db) {
        return SqlTransactionError::NeedsFallback;
    }
    let cause = classify(db.code().code(), is_raised(db), db.where_().is_some());
    let null_column = match (db.schema(), db.table(), db.column()) {
        (Some(schema), Some(table), Some(column)) if *db.code() == SqlState::NOT_NULL_VIOLATION => {
            let table = format!("{}.{}", quoted(schema), quoted(table));
            Some((table, column.to_owned()))
        }
        _ => None,
    };
    // A missing partition is the only check violation without a constraint name.
    let has_no_partition = *db.code() == SqlState::CHECK_VIOLATION && db.constraint().is_none();
    let ambiguous = match cause {
        PgErrorCause::Server => return SqlTransactionError::Other(connector_error(error)),
        PgErrorCause::Row if null_column.is_none() && !has_no_partition => None,
        PgErrorCause::Row | PgErrorCause::LikelyRow | PgErrorCause::Table => {
            Some(AmbiguousSqlError {
                is_row_level: cause != PgErrorCause::Table,
                null_column,
                kind: error_kind(db.code()),
                is_denied: is_denial(db.code().code()),
                cause: cause_of_state(db.code().code()),
                affects_all_rows: false,
                remedy: None,
                message: format_db_error(db),
            })
        }
    };
    SqlTransactionError::Rejected(SqlRowRejection {
        is_unique_violation: *db.code() == SqlState::UNIQUE_VIOLATION,
        foreign_key: db
            .constraint()
            .filter(|_| *db.code() == SqlState::FOREIGN_KEY_VIOLATION)
            .map(str::to_owned),
        reason: rejection_reason(db, cause),
        ambiguous: ambiguous.map(Box::new),
    })
}

/// Like [`transaction_error`], but names the column and type that a value does not fit. `columns`
/// holds the index in `table` of each statement parameter.
pub(crate) fn write_error(
    error: tokio_postgres::Error,
    table: &SqlTargetTable,
    columns: &[usize],
) -> SqlTransactionError {
    let db = error.as_db_error();
    let reason = db.and_then(|db| invalid_value_reason(db, table, columns));
    match (transaction_error(error), reason) {
        (SqlTransactionError::Rejected(rejection), Some(reason)) => {
            SqlTransactionError::Rejected(SqlRowRejection {
                reason,
                ..rejection
            })
        }
        (error, _) => error,
    }
}

/// Describes a data exception whose column is known. I10: all names come from the catalog, because
/// the server's message and context contain the value.
fn invalid_value_reason(db: &DbError, table: &SqlTargetTable, columns: &[usize]) -> Option<String> {
    let code = db.code().code();
    if !code.starts_with("22") || is_raised(db) {
        return None;
    }
    let column = if let Some(position) = db.where_().and_then(parameter_position) {
        table.columns.get(*columns.get(position)?)?
    } else {
        let name = error_column(db)?;
        table
            .columns
            .iter()
            .find(|column| column.spec.name == name)?
    };
    Some(format!(
        "{} (column `{}` of type `{}` in table `{}`, SQLSTATE {code}). Correct the value, or \
         convert it in a step",
        rejection_description(db, PgErrorCause::Row),
        column.spec.name,
        column.spec.native,
        table.name
    ))
}

/// Returns the zero-based position of the parameter that the server could not parse, given the
/// error's context: `unnamed portal parameter $3 = '...'`.
fn parameter_position(context: &str) -> Option<usize> {
    let mut lines = context.lines();
    let rest = lines.find_map(|line| line.strip_prefix("unnamed portal parameter $"))?;
    rest.split(' ')
        .next()?
        .parse::<usize>()
        .ok()?
        .checked_sub(1)
}

/// Converts an error that is not caused by data into a `ConnectorError`.
pub(crate) fn connector_error(error: tokio_postgres::Error) -> ConnectorError {
    if let Some(db) = error.as_db_error() {
        // Do not attach the original error: its detail may contain row values.
        return ConnectorError::new(error_kind(db.code()), format_db_error(db))
            .denied_if(is_denial(db.code().code()))
            .with_cause(cause_of_state(db.code().code()));
    }
    let message = "the connection to PostgreSQL failed";
    let cause = network_cause(&error).or(error.is_closed().then_some(ErrorCause::ConnectionLost));
    ConnectorError::new(ErrorKind::Unavailable, message)
        .with_cause(cause)
        .with_source(error)
}

/// Returns the cause that a SQLSTATE stands for, where the error's kind does not show it.
pub(crate) fn cause_of_state(code: &str) -> Option<ErrorCause> {
    match code {
        "3D000" | "3F000" | "42P01" | "42703" | "42704" | "42883" => {
            Some(ErrorCause::MissingObject)
        }
        "53100" => Some(ErrorCause::NoSpace),
        "57014" => Some(ErrorCause::TimedOut),
        _ => None,
    }
}

/// Converts the error of a DDL statement. It is `Rejected` if the table or its rows are the cause.
pub(crate) fn ddl_error(error: tokio_postgres::Error) -> ConnectorError {
    let Some(db) = error.as_db_error() else {
        return connector_error(error);
    };
    let code = db.code().code();
    let message = match code.get(..2).unwrap_or_default() {
        // I10: the message of a data exception may contain a value.
        "22" => format!(
            "{} (SQLSTATE {code})",
            rejection_description(db, PgErrorCause::Row)
        ),
        // The detail of these names the view, trigger or policy that depends on a column.
        "0A" | "2B" if !is_raised(db) => match db.detail() {
            Some(detail) => format!("{}: {detail}", format_db_error(db)),
            None => format_db_error(db),
        },
        "0A" | "23" | "2B" | "42" | "54" if !is_denial(code) => format_db_error(db),
        _ => return connector_error(error),
    };
    ConnectorError::new(ErrorKind::Rejected, message)
}

/// Returns the error for an operation that timed out.
pub(crate) fn timed_out(operation: &str, limit: Duration) -> ConnectorError {
    let message = format!("{operation} timed out after {} ms", limit.as_millis());
    ConnectorError::new(ErrorKind::Unavailable, message).with_cause(ErrorCause::TimedOut)
}

fn format_db_error(db: &DbError) -> String {
    let code = db.code().code();
    let hint = hint_for(code).map(|hint| format!("; {hint}"));
    format!(
        "PostgreSQL error: {} ({code}){}",
        db.message(),
        hint.unwrap_or_default()
    )
}

/// Returns whether a function raised the error with `RAISE`, which can use any SQLSTATE. The
/// server's routine name does not depend on the locale.
fn is_raised(db: &DbError) -> bool {
    db.routine() == Some("exec_stmt_raise")
}

/// Determines the cause of an error from its SQLSTATE.
///
/// Source: PostgreSQL manual, appendix A.
fn classify(code: &str, is_raised: bool, is_in_function: bool) -> PgErrorCause {
    match code.get(..2).unwrap_or_default() {
        // Cardinality violation (two rows of a batch affect the same row); data exception;
        // integrity constraint violation; WITH CHECK OPTION violation; program limit exceeded (an
        // oversized index entry or a too deeply nested document).
        "21" | "22" | "23" | "44" | "54" => PgErrorCause::Row,
        // Connection exception, invalid transaction state, authorization, deadlock and
        // serialization failure, insufficient resources, operator intervention, system error.
        "08" | "25" | "28" | "3D" | "40" | "53" | "57" | "58" if !is_raised => PgErrorCause::Server,
        // Serialization failures, deadlocks and lock timeouts are retryable even if a trigger
        // raises them.
        _ if matches!(code, "40001" | "40P01" | "55P03") => PgErrorCause::Server,
        // The object is locked by another session.
        "55" if code == "55006" && !is_raised => PgErrorCause::Server,
        // Row-level security, unless a called function lacks a privilege.
        "42" if code == "42501" && (is_raised || !is_in_function) => PgErrorCause::LikelyRow,
        // Other errors that the server itself reports: unsupported features, undefined objects,
        // missing privileges, objects in the wrong state, foreign table errors and internal errors.
        "08" | "0A" | "0B" | "0F" | "0L" | "0P" | "0Z" | "10" | "24" | "25" | "26" | "28"
        | "2B" | "2D" | "34" | "3B" | "3D" | "3F" | "40" | "42" | "53" | "55" | "57" | "58"
        | "72" | "F0" | "HV" | "XX" => PgErrorCause::Table,
        // Exceptions from PL/pgSQL and other languages, and user-defined SQLSTATEs.
        _ => PgErrorCause::LikelyRow,
    }
}

/// Returns whether a SQLSTATE means invalid authorization or insufficient privilege.
pub(crate) fn is_denial(code: &str) -> bool {
    code.starts_with("28") || code == "42501"
}

fn error_kind(state: &SqlState) -> ErrorKind {
    let code = state.code();
    match code.get(..2).unwrap_or_default() {
        // Invalid authorization; unknown database or schema; syntax error, undefined object or
        // insufficient privilege; unsupported feature; object not in prerequisite state. All of
        // them require a user to fix the target or the configuration.
        "28" | "3D" | "3F" | "42" | "0A" => ErrorKind::ACTION_REQUIRED,
        "55" if !matches!(code, "55006" | "55P03") => ErrorKind::ACTION_REQUIRED,
        // A statement in an aborted transaction indicates a bug in Hermod.
        "25" if code == "25P02" => ErrorKind::Internal,
        // Connection, resource, operator and system errors, deadlocks, serialization failures,
        // locks, read-only standbys and unknown codes are retried indefinitely.
        _ => ErrorKind::Unavailable,
    }
}

/// Describes why a row was rejected. The server's message is used only if it cannot contain row
/// values.
fn rejection_description(db: &DbError, cause: PgErrorCause) -> &str {
    let code = db.code().code();
    match code {
        "22P02" | "22P03" => "a value is invalid for its column's type",
        "22P05" => "a character cannot be stored, possibly `\\u0000`",
        "22021" => "a string is invalid in the server's encoding",
        "22003" => "a number is out of range for its column",
        "22001" => "a string is too long for its column",
        "22007" | "22008" | "22009" => "a date or time is invalid",
        "22P04" => "a row is malformed",
        _ if is_raised(db) => "a trigger on the table rejected the row",
        _ if code.starts_with("22") => "a value is invalid",
        _ if code.starts_with("54") => "a value is too long or nested too deeply",
        // A function's messages and dynamic statements may contain any data.
        _ if cause == PgErrorCause::LikelyRow && code != "42501" => {
            "a trigger on the table rejected the row"
        }
        _ if db.where_().is_some() && cause == PgErrorCause::Table => {
            "a trigger on the table fails for this row but not for others"
        }
        // These messages name only tables, columns and constraints. Values are in the detail, which
        // is omitted.
        _ => db.message(),
    }
}

/// Returns the description of a rejection, with its SQLSTATE and its column or function.
fn rejection_reason(db: &DbError, cause: PgErrorCause) -> String {
    let (code, description) = (db.code().code(), rejection_description(db, cause));
    // The context names the function and line, and contains no values.
    let context = db.where_().filter(|_| is_raised(db));
    match (
        error_column(db),
        context.and_then(|context| context.lines().next()),
    ) {
        (_, Some(context)) => format!("{description} (SQLSTATE {code}, {context})"),
        (Some(column), None) => format!("{description} (column `{column}`, SQLSTATE {code})"),
        (None, None) => format!("{description} (SQLSTATE {code})"),
    }
}

/// Returns the column that an error refers to. COPY errors name it only in their context:
/// `COPY orders, line 3, column total: "abc"`.
fn error_column(db: &DbError) -> Option<&str> {
    db.column().or_else(|| {
        let context = db.where_()?;
        let (_, rest) = context.split_once(", column ")?;
        Some(rest.split_once(':')?.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classifies_sqlstates() {
        use ErrorKind::{Auth, Internal, Unavailable};
        use PgErrorCause::{LikelyRow, Row, Server, Table};
        for (code, expected, expected_cause) in [
            ("28P01", Auth, Server),
            ("3D000", Auth, Server),
            ("42501", Auth, LikelyRow),
            ("42P01", Auth, Table),
            ("42703", Auth, Table),
            ("0A000", Auth, Table),
            ("55000", Auth, Table),
            ("40001", Unavailable, Server),
            ("40P01", Unavailable, Server),
            ("53100", Unavailable, Server),
            ("53300", Unavailable, Server),
            ("55P03", Unavailable, Server),
            ("57P01", Unavailable, Server),
            ("57P03", Unavailable, Server),
            ("25006", Unavailable, Server),
            ("25P02", Internal, Server),
            ("XX000", Unavailable, Table),
        ] {
            assert_eq!(error_kind(&SqlState::from_code(code)), expected, "{code}");
            assert_eq!(classify(code, false, false), expected_cause, "{code}");
        }
        for code in [
            "21000", "22P02", "23505", "23502", "23514", "44000", "54000",
        ] {
            assert_eq!(classify(code, false, true), Row, "{code}");
        }
        for code in ["P0001", "P0002", "P0004", "45000", "38000", "ABCDE"] {
            assert_eq!(classify(code, true, true), LikelyRow, "{code}");
        }
        for code in ["40001", "40P01", "55P03"] {
            assert_eq!(classify(code, true, true), Server, "{code}");
        }
        // A privilege that a trigger function lacks is not the row's fault.
        assert_eq!(classify("42501", false, true), Table);
        assert_eq!(classify("42501", true, true), LikelyRow);
        // When raised by a function, the code does not indicate a server problem.
        assert_eq!(classify("57014", true, true), Table);
    }
}
