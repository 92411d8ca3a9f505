//! Lets an operator send the message that blocks a sink to the dead-letter queue.
//!
//! The writer offers the messages of its failing write. Once an operator asks, it bisects them
//! without backing off, and dead-letters the first that fails by itself. If the operator names a
//! failing key instead, its waiting messages go along.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use crate::{primitives::mutex::Mutex, storage::settled::RecordId};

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
    /// For each failing record, its key as the status shows it, and its queue.
    failing_keys: BTreeMap<RecordId, (String, u64)>,
    /// The queues whose messages are given up, each below a sequence number.
    requested_keys: VecDeque<(u64, u64)>,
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

    pub(super) fn offer_key(&self, id: RecordId, key: String, queue: u64) {
        self.0.lock().failing_keys.insert(id, (key, queue));
    }

    pub(super) fn withdraw_key(&self, id: RecordId) {
        self.0.lock().failing_keys.remove(&id);
    }

    /// Gives up a key's messages below a sequence number. Returns whether that key is failing.
    pub(super) fn request_key(&self, key: &str, until: u64) -> bool {
        let mut state = self.0.lock();
        let failing = state.failing_keys.values().find(|(text, _)| text == key);
        let Some(&(_, queue)) = failing else {
            return false;
        };

        state.requested_keys.truncate(EVICTED_MAX - 1);
        state.requested_keys.push_front((queue, until));
        true
    }

    /// Ends the requests for the keys that have recovered.
    pub(super) fn record_delivered(&self, is_delivered: impl Fn(u64) -> bool) {
        (self.0.lock().requested_keys).retain(|(queue, _)| !is_delivered(*queue));
    }

    /// Returns below which sequence number the messages of a queue are given up.
    pub(super) fn given_up_until(&self, queue: u64) -> u64 {
        let state = self.0.lock();
        let request = state.requested_keys.iter().find(|(key, _)| *key == queue);
        request.map_or(0, |(_, until)| *until)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_given_up_only_while_it_fails() {
        let eviction = Eviction::default();
        let id = RecordId { seq: 3, part: 0 };
        eviction.offer_key(id, "a".to_owned(), 7);
        assert!(eviction.request_key("a", 10));

        eviction.withdraw_key(id);
        assert!(!eviction.request_key("a", 20));
        eviction.record_delivered(|queue| queue == 8);
        assert_eq!(eviction.given_up_until(7), 10);

        eviction.record_delivered(|queue| queue == 7);
        assert_eq!(eviction.given_up_until(7), 0);
    }
}
