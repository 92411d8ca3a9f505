//! Classifies database server errors and converts them to store errors.

use sqlx::{Error, mysql::MySqlDatabaseError};

use crate::{StoreError, StoreErrorKind, database::RETRY_AFTER};

/// How a database error should be handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SqlErrorClass {
    /// The transaction conflicted with another one and can be retried.
    Conflict,
    /// The connection is no longer usable.
    Disconnected,
    /// The server rejects the statement for now.
    Rejected,
    /// The database or its schema has changed unexpectedly.
    Incompatible,
}

/// Classifies an error.
///
/// Sources: PostgreSQL's appendix A, and the server error references of MySQL and MariaDB.
pub(super) fn classify(error: &Error) -> SqlErrorClass {
    let Error::Database(database) = error else {
        return match error {
            Error::Decode(_)
            | Error::ColumnDecode { .. }
            | Error::ColumnNotFound(_)
            | Error::RowNotFound => SqlErrorClass::Incompatible,
            _ => SqlErrorClass::Disconnected,
        };
    };
    if let Some(error) = database.try_downcast_ref::<MySqlDatabaseError>() {
        return match error.number() {
            // Deadlock and lock wait timeout. A Galera cluster reports a conflict with another node
            // as 1020 or 1180.
            1020 | 1180 | 1205 | 1213 => SqlErrorClass::Conflict,
            1053 | 1077..=1079 | 1152..=1161 | 1927 | 3024 | 4031 => SqlErrorClass::Disconnected,
            1049 | 1051 | 1054 | 1146 => SqlErrorClass::Incompatible,
            _ => SqlErrorClass::Rejected,
        };
    }
    match database.code().as_deref().unwrap_or_default() {
        "40001" | "40P01" | "55P03" => SqlErrorClass::Conflict,
        "25P03" | "25P04" | "57P01" | "57P02" | "57P03" | "57P05" => SqlErrorClass::Disconnected,
        code if code.starts_with("08") => SqlErrorClass::Disconnected,
        "3D000" | "3F000" | "42703" | "42P01" => SqlErrorClass::Incompatible,
        _ => SqlErrorClass::Rejected,
    }
}

/// Converts a database error to a store error.
///
/// The server's message is included. It may name tables and privileges but not values, because
/// statements only use bind parameters (I10).
pub(super) fn to_store_error(error: Error) -> StoreError {
    let detail = match &error {
        Error::Database(database) => format!(": {}", database.message()),
        Error::Io(error) => format!(": {error}"),
        Error::Tls(error) => format!(": the TLS handshake failed: {error}"),
        Error::Protocol(error) => format!(": the login or a response was invalid: {error}"),
        _ => String::new(),
    };
    let unavailable = |reason: &str| {
        StoreError::unavailable(format!("the database {reason}{detail}"), RETRY_AFTER)
    };
    let store_error = match (&error, classify(&error)) {
        (Error::PoolTimedOut, _) => unavailable("did not respond in time"),
        (Error::PoolClosed, _) => StoreError::closed(),
        (_, SqlErrorClass::Conflict) => unavailable("is contended by other nodes"),
        (_, SqlErrorClass::Disconnected) => unavailable("is unreachable"),
        (_, SqlErrorClass::Rejected) => unavailable("rejected a request from the metadata store"),
        (_, SqlErrorClass::Incompatible) => {
            let message = format!(
                "the database or its schema has changed since the store was opened{detail}"
            );
            StoreError::new(StoreErrorKind::Stopped, message)
        }
    };
    store_error.with_source(error)
}
