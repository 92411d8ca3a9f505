//! A request to a sink, and the result of one attempt at it.

use tokio::time::Instant;

use super::record::{QueuedRecord, RecordTicket};
use crate::{
    delivery::judgment::{AttemptVerdict, WriteFailure},
    primitives::{
        backoff::Backoff,
        request_pool::{FailureClass, RetryHistory},
    },
    storage::settled::RecordId,
};

/// Records that are written together. A retry has the same records, unless the sink has settled
/// some of them or refused them all.
pub(super) struct KeyedRequest {
    /// In log order.
    pub(super) records: Vec<QueuedRecord>,
    /// The first record that it had, which may be settled by now.
    pub(super) oldest: RecordId,
    pub(super) created: Instant,
    /// The number of its latest attempt among all of the sink's.
    pub(super) serial: u64,
    pub(super) history: RetryHistory,
    /// The sink's number of successes when the request was created.
    pub(super) successes_before: u64,
    pub(super) failures: u32,
    /// How many attempts in a row the service answered with a failure of its own.
    pub(super) refusals: u32,
    /// When the first of them ended.
    pub(super) refused_since: Option<Instant>,
    /// Whether the service may have processed one of the attempts.
    pub(super) is_uncertain: bool,
    /// Whether it was split from a batch, in search of a bad record.
    pub(super) is_half: bool,
    pub(super) error: Option<WriteFailure>,
}

impl KeyedRequest {
    pub(super) fn new(
        records: Vec<QueuedRecord>,
        backoff: Backoff,
        successes_before: u64,
        now: Instant,
    ) -> Self {
        Self {
            oldest: records.first().map_or_default(|first| first.ticket.id),
            records,
            created: now,
            serial: 0,
            history: RetryHistory::new(backoff),
            successes_before,
            failures: 0,
            refusals: 0,
            refused_since: None,
            is_uncertain: false,
            is_half: false,
            error: None,
        }
    }

    pub(super) fn record_failure(&mut self, class: FailureClass, now: Instant) {
        self.is_uncertain |= class.is_uncertain();
        if class == FailureClass::Refused {
            self.refusals = self.refusals.saturating_add(1);
            self.refused_since.get_or_insert(now);
        } else {
            self.refusals = 0;
            self.refused_since = None;
        }
    }

    /// Returns the ticket of the first record. The request must not be empty.
    pub(super) fn first(&self) -> RecordTicket {
        self.records[0].ticket
    }
}

/// How an attempt ended. The request keeps the records that are not settled.
#[derive(Clone, Copy, Debug)]
pub(super) enum AttemptEnd {
    Judged(AttemptVerdict),
    /// The batch keeps crashing the process, so it was not sent (I13).
    Crashing,
}

/// Records that become dead letters without another attempt.
pub(super) struct AbandonedRecords {
    pub(super) records: Vec<QueuedRecord>,
    pub(super) error: WriteFailure,
    /// Whether the sink's recovery should replay them, if replay is automatic.
    pub(super) is_outage: bool,
}
