//! Decides whether the row or the table is at fault when the server rejects a row for a reason
//! other than its data.
//!
//! A broken table must not turn the whole stream into dead letters, and one bad row must not block
//! the stream forever. The checks, in order:
//!
//! 1. If a write with no rows also fails, the table is at fault: a permission, a column or a
//!    statement-level trigger.
//! 2. If other rows in the batch succeed, the row is at fault.
//! 3. If the error looks like a row-level rejection, the row is at fault, up to 100 consecutive
//!    times.
//! 4. Otherwise the sink pauses. A message that blocks it for 15 minutes becomes a dead letter, so
//!    a table that stays broken costs four messages per hour.
//!
//! A sink that also writes other tables does not pause; see `isolation`.

use std::time::Duration;

use hermod_sdk::ConnectorError;
use tokio::time::Instant;

use crate::sink::model::error::AmbiguousSqlError;

/// Number of consecutive row-level rejections after which the table is suspected instead.
const ROW_REJECTIONS_MAX: u32 = 100;
/// Maximum time that one message may block the sink.
const BLOCK_TIMEOUT: Duration = Duration::from_mins(15);

/// Tracks recent failures in order to attribute the next one to the row or the table.
#[derive(Debug, Default)]
pub(crate) struct FaultAttribution {
    /// Number of row-level rejections since the last successful row.
    row_rejections: u32,
    /// The last row found at fault. The engine retries it before making it a dead letter.
    last_faulty_row: Option<u64>,
    /// The message that is blocking the sink, and since when.
    blocked: Option<(u64, Instant)>,
}

impl FaultAttribution {
    /// Records that the table accepted a row.
    pub(crate) fn record_success(&mut self) {
        self.row_rejections = 0;
        self.blocked = None;
    }

    /// Decides whether a row is at fault.
    pub(crate) fn is_row_at_fault(
        &mut self,
        seq: u64,
        is_row_level: bool,
        others_succeed: bool,
    ) -> bool {
        self.is_row_at_fault_at(seq, is_row_level, others_succeed, Instant::now())
    }

    fn is_row_at_fault_at(
        &mut self,
        seq: u64,
        is_row_level: bool,
        others_succeed: bool,
        now: Instant,
    ) -> bool {
        if others_succeed {
            self.record_success();
        }
        let already_blamed = self.last_faulty_row == Some(seq);
        let is_trusted = is_row_level && self.row_rejections < ROW_REJECTIONS_MAX;
        let blocked_since = match self.blocked {
            Some((blocking_seq, blocked_since)) if blocking_seq == seq => blocked_since,
            _ => now,
        };
        if others_succeed || already_blamed || is_trusted || now - blocked_since >= BLOCK_TIMEOUT {
            self.row_rejections += u32::from(is_row_level && !already_blamed && !others_succeed);
            self.last_faulty_row = Some(seq);
            self.blocked = None;
            return true;
        }
        self.blocked = Some((seq, blocked_since));
        false
    }

    /// Returns the error that pauses the sink while the table is suspected.
    pub(crate) fn pause_error(ambiguous: &AmbiguousSqlError) -> ConnectorError {
        let error = ambiguous.to_error();
        let message = format!(
            "{error}; no rows are being accepted, so the message is held until one is, for at most {} minutes",
            BLOCK_TIMEOUT.as_secs() / 60
        );
        error.reworded(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_level_rejections_are_trusted_100_times_in_a_row() {
        let (mut attribution, now) = (FaultAttribution::default(), Instant::now());
        for seq in 0..100 {
            // The engine retries each row a few times.
            assert!(
                (0..4).all(|_| attribution.is_row_at_fault_at(seq, true, false, now)),
                "{seq}"
            );
        }
        assert!(!attribution.is_row_at_fault_at(100, true, false, now));
        assert!(attribution.is_row_at_fault_at(100, true, true, now));
        assert!(attribution.is_row_at_fault_at(101, true, false, now));
    }

    #[test]
    fn broken_table_dead_letters_one_message_every_15_minutes() {
        let (mut attribution, mut now) = (FaultAttribution::default(), Instant::now());
        let (mut seq, mut dead_letters) = (1, 0);
        for _ in 0..60 {
            if attribution.is_row_at_fault_at(seq, false, false, now) {
                (seq, dead_letters) = (seq + 1, dead_letters + 1);
            }
            now += Duration::from_mins(1);
        }
        assert_eq!(dead_letters, 3);
    }

    #[test]
    fn row_is_at_fault_immediately_when_others_succeed() {
        let (mut attribution, now) = (FaultAttribution::default(), Instant::now());
        assert!(attribution.is_row_at_fault_at(7, false, true, now));
        // The row is still at fault when it is retried without the rest of its batch.
        attribution.record_success();
        assert!(attribution.is_row_at_fault_at(7, false, false, now));
        assert!(!attribution.is_row_at_fault_at(8, false, false, now));
    }
}
