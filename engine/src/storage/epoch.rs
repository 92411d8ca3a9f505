//! Ownership epochs without a metadata store, kept in a register of the log.

use hermod_wal::Log;

use super::{keys, log::stored_number};
use crate::primitives::clock;

/// Returns a workflow's latest epoch, or 0 if it has never run.
pub(crate) fn latest(log: &Log, workflow: &str) -> u64 {
    stored_number(log, &keys::epoch(workflow)).unwrap_or(0)
}

/// The version of the defaults that new definitions receive. It is stored when a workflow first runs
/// on a log.
pub const DEFAULTS_VERSION: u8 = 2;

/// Returns the version of the defaults with which a workflow first ran on this log, or will.
pub fn defaults_version(log: &Log, workflow: &str) -> u8 {
    if latest(log, workflow) == 0 {
        return DEFAULTS_VERSION;
    }
    log.register(&keys::defaults(workflow))
        .and_then(|marker| marker.first().copied())
        .unwrap_or(0)
}

/// Returns whether a workflow first ran on this log before new definitions received defaults that
/// stored ones lack ([`hermod_sdk::complete_new`]). Without a metadata store, only the log records
/// this.
pub fn ran_before_defaults(log: &Log, workflow: &str) -> bool {
    defaults_version(log, workflow) == 0
}

/// Returns the epoch for a new takeover. It exceeds the last one and is at least the current time,
/// so that it also exceeds the epochs of a lost data directory.
pub(crate) fn next(latest: u64) -> u64 {
    // I5: epochs only increase.
    (latest + 1).max(clock::now_ms().unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i5_epoch_increases_even_if_clock_moves_backward() {
        assert_eq!(next(u64::MAX - 1), u64::MAX);
        assert!(next(0) > 1_700_000_000_000);
    }
}
