//! Lets an operator send the message that blocks a sink to the dead-letter queue.
//!
//! The writer offers the messages of its failing write. Once an operator asks, it bisects them
//! without backing off, and dead-letters the first that fails by itself.

use std::{collections::VecDeque, ops::RangeInclusive};

use crate::primitives::mutex::Mutex;

/// I9: how many completed requests are remembered.
const EVICTED_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(super) struct Eviction(Mutex<EvictionState>);

#[derive(Debug, Default)]
struct EvictionState {
    offered: Option<RangeInclusive<u64>>,
    requested: Option<RangeInclusive<u64>>,
    /// Messages with the steps at which they were given up.
    evicted: VecDeque<(u64, usize)>,
}

impl Eviction {
    /// Sets or clears the sequence numbers of the failing write.
    pub(super) fn offer(&self, seqs: Option<RangeInclusive<u64>>) {
        self.0.lock().offered = seqs;
    }

    pub(super) fn blocking_seq(&self) -> Option<u64> {
        self.0.lock().offered.as_ref().map(|seqs| *seqs.start())
    }

    pub(super) fn requested_seq(&self) -> Option<u64> {
        self.0.lock().requested.as_ref().map(|seqs| *seqs.start())
    }

    /// Accepts the offer, if there is one and it starts at `seq`.
    pub(super) fn request(&self, seq: Option<u64>) -> bool {
        let mut state = self.0.lock();
        let offered = state.offered.as_ref();
        let is_accepted = offered.is_some_and(|seqs| seq.is_none_or(|seq| seq == *seqs.start()));
        if is_accepted {
            state.requested = state.offered.take();
        }
        is_accepted
    }

    /// Returns whether an operator's request covers a message.
    pub(super) fn is_requested(&self, seq: u64) -> bool {
        self.0
            .lock()
            .requested
            .as_ref()
            .is_some_and(|seqs| seqs.contains(&seq))
    }

    pub(super) fn has_evicted(&self, seq: u64, step: usize) -> bool {
        self.0.lock().evicted.contains(&(seq, step))
    }

    /// Like [`Self::complete`], and remembers the step that the message has waited at.
    pub(super) fn complete_at(&self, seq: u64, step: usize, error: &str) -> String {
        let mut state = self.0.lock();
        state.evicted.truncate(EVICTED_MAX - 1);
        state.evicted.push_front((seq, step));
        drop(state);
        self.complete(error)
    }

    /// Ends the request, and returns the dead letter's reason.
    pub(super) fn complete(&self, error: &str) -> String {
        let mut state = self.0.lock();
        state.offered = None;
        state.requested = None;
        Self::reason(error)
    }

    pub(super) fn reason(error: &str) -> String {
        format!("an operator gave up on this message: {error}")
    }
}
