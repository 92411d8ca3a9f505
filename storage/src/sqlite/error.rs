//! Classifies SQLite errors and converts them to store errors.

use sqlx::Error;

use crate::{StoreError, StoreErrorKind, database::RETRY_AFTER};

/// The SQLite primary result codes that are handled specially. Source:
/// <https://www.sqlite.org/rescode.html>
mod code {
    pub(super) const PERM: i32 = 3;
    pub(super) const BUSY: i32 = 5;
    pub(super) const LOCKED: i32 = 6;
    pub(super) const NOMEM: i32 = 7;
    pub(super) const READONLY: i32 = 8;
    pub(super) const CORRUPT: i32 = 11;
    pub(super) const FULL: i32 = 13;
    pub(super) const CANTOPEN: i32 = 14;
    pub(super) const NOTADB: i32 = 26;
}

/// Returns the primary result code if the error comes from SQLite itself.
fn primary_code(error: &Error) -> Option<i32> {
    let extended: i32 = error.as_database_error()?.code()?.parse().ok()?;
    Some(extended & 0xff)
}

/// Returns whether another connection temporarily holds a conflicting lock.
pub(super) fn is_busy(error: &Error) -> bool {
    matches!(primary_code(error), Some(code::BUSY | code::LOCKED))
}

/// Returns whether a write failed because the disk is full.
pub(super) fn is_disk_full(error: &Error) -> bool {
    primary_code(error) == Some(code::FULL)
}

/// Returns whether the database file is corrupt.
pub(super) fn is_corrupt(error: &Error) -> bool {
    matches!(primary_code(error), Some(code::CORRUPT | code::NOTADB))
}

/// Converts a SQLite error to a store error. The second argument is a past participle: `read` or
/// `written`.
///
/// The original error is kept as the source. SQLite's messages contain table names but never values
/// (I10).
pub(super) fn to_store_error(error: Error, verb: &str) -> StoreError {
    let unavailable = |reason: &str| StoreError::unavailable(reason, RETRY_AFTER);
    let stopped = |reason: String| StoreError::new(StoreErrorKind::Stopped, reason);
    let store_error = match (&error, primary_code(&error)) {
        (_, Some(code::BUSY | code::LOCKED)) => {
            unavailable("the database is locked by another process")
        }
        // I8: a full disk is a state, not a fatal error. SQLite has rolled back, so the transaction
        // had no effect.
        (_, Some(code::FULL)) => unavailable("the disk that holds the database is full"),
        (_, Some(code::PERM | code::READONLY | code::CANTOPEN)) => {
            unavailable("the database is read-only or its directory is not accessible")
        }
        (_, Some(code::NOMEM)) => unavailable("the database has run out of memory"),
        (Error::PoolTimedOut, _) => unavailable("all connections to the database are in use"),
        // I6: corruption is reported and never served.
        (_, Some(code::CORRUPT | code::NOTADB)) => {
            stopped("the database file is corrupt".to_owned())
        }
        (Error::PoolClosed, _) => StoreError::closed(),
        _ => stopped(format!("the database cannot be {verb}")),
    };
    store_error.with_source(error)
}
