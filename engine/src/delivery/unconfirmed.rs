//! Tracks writes that a sink has accepted but confirms only on its next flush.

use std::time::Duration;

use hermod_sdk::UnflushedLimits;
use tokio::time::Instant;

use crate::{buffer::progress::ProgressMark, primitives::backoff::Backoff};

/// Progress that the cursor must not reflect until the next flush.
pub(super) struct UnconfirmedWrites {
    limit: Option<UnflushedLimits>,
    bytes: usize,
    // Flush deadline of the oldest write.
    deadline: Option<Instant>,
    mark: Option<ProgressMark>,
    /// Backoff after a failed flush. Every retry resends all unconfirmed messages.
    pub(super) backoff: Backoff,
}

impl UnconfirmedWrites {
    pub(super) fn new(limit: Option<UnflushedLimits>, backoff: Backoff) -> Self {
        Self {
            limit,
            bytes: 0,
            deadline: None,
            mark: None,
            backoff,
        }
    }

    /// Records a write, and returns its mark if the cursor may advance immediately.
    pub(super) fn record(&mut self, mark: ProgressMark, bytes: usize) -> Option<ProgressMark> {
        let Some(limit) = self.limit else {
            return Some(mark);
        };
        if bytes == 0 && self.mark.is_none() {
            // Everything was filtered out, and nothing is pending.
            return Some(mark);
        }
        self.bytes += bytes;
        let age = Duration::from_millis(limit.age_max_ms);
        self.deadline.get_or_insert_with(|| Instant::now() + age);
        match &mut self.mark {
            Some(pending) => pending.advance_to(mark),
            None => self.mark = Some(mark),
        }
        None
    }

    /// Returns whether any write is unconfirmed.
    pub(super) fn has_pending(&self) -> bool {
        self.mark.is_some()
    }

    /// Returns the flush deadline.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns whether a flush is required before the next write.
    pub(super) fn is_due(&self) -> bool {
        let bytes_max = self.limit.map_or(usize::MAX, |limit| limit.bytes_max);
        self.bytes >= bytes_max
            || self
                .deadline
                .is_some_and(|deadline| deadline <= Instant::now())
    }

    /// Resets the state and returns the pending mark, after a flush has confirmed it or the writes
    /// were abandoned.
    pub(super) fn take_mark(&mut self) -> Option<ProgressMark> {
        self.bytes = 0;
        self.deadline = None;
        self.mark.take()
    }
}
