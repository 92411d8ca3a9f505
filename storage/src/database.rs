//! Code shared by the stores that live in a database: the group commit queue and the in-process state.

mod cache;
mod queue;
mod shared;
mod working_set;

pub(crate) use cache::{DatabaseObjectCache, ObjectCacheUpdate};
pub(crate) use queue::{DatabaseWriteJob, DatabaseWriteQueue, DatabaseWriteReceiver, fail_batch};
pub(crate) use shared::{DatabaseHead, SharedDatabaseState, StopOnPanicGuard};
pub(crate) use working_set::{DatabaseWorkingSet, touched_rows};

use std::time::Duration;

/// Retry delay when the database is busy.
pub(crate) const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Timeout for a transaction up to its commit, and separately for the commit.
pub(crate) const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns the timeout for the first attempt at a transaction, given how long the last one took.
///
/// I14: all of a node's writes wait for one connection. If that hangs, there must be time to renew
/// the leases on another. A database that is only slow gets more time, and so does every retry.
pub(crate) fn first_attempt_timeout(last_write_time: Duration) -> Duration {
    (Duration::from_millis(1500) + last_write_time * 2).min(TRANSACTION_TIMEOUT)
}

/// Converts a number to the signed type that databases store. All 64 bits are preserved, and so is
/// ordering below 2^63, which covers all counters.
pub(crate) fn to_db_integer(number: u64) -> i64 {
    number.cast_signed()
}

/// Converts a comparison bound for the database, saturating at `i64::MAX`, which no stored number
/// exceeds.
pub(crate) fn to_db_bound(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Returns the exclusive upper bound of all strings that start with `prefix`, or `None` if there is
/// none.
pub(crate) fn prefix_upper_bound(prefix: &str) -> Option<String> {
    let mut bound = prefix.to_owned();
    while let Some(last) = bound.pop() {
        // Strings are ordered by their UTF-8 bytes, which is code point order.
        if let Some(next) = (last..=char::MAX).nth(1) {
            bound.push(next);
            return Some(bound);
        }
    }
    None
}

/// A row contains a value that this version never writes.
#[derive(Debug, thiserror::Error)]
#[error("column `{column}` contains a value that is not valid in this store format")]
pub(crate) struct UnexpectedColumnValue {
    column: &'static str,
}

impl UnexpectedColumnValue {
    pub(crate) fn error(column: &'static str) -> sqlx::Error {
        sqlx::Error::Decode(Box::new(Self { column }))
    }
}
