//! Chooses the keys of new requests while a run of failing keys may be hiding healthy ones (I13).
//!
//! Such a run looks like an outage. Every other probe therefore goes to a key that has succeeded lately.
//! The rest take turns between both ends of the ready keys and points that are spread over the middle.

use std::collections::VecDeque;

use crate::delivery::keyed::queues::{KeyChoice, KeyedQueues};

/// How many of the latest deliveries are remembered.
const DELIVERIES_MAX: usize = 256;

#[derive(Default)]
pub(super) struct KeyProbes {
    /// The keys of the latest deliveries, beginning with the last.
    delivered: VecDeque<u64>,
    follows_delivered: bool,
    /// How many probes have gone by position.
    count: u32,
}

impl KeyProbes {
    pub(super) fn record_delivered(&mut self, key: u64) {
        if self.delivered.front() != Some(&key) {
            self.delivered.truncate(DELIVERIES_MAX - 1);
            self.delivered.push_front(key);
        }
    }

    pub(super) fn next(&mut self, queues: &KeyedQueues) -> KeyChoice<'_> {
        let delivered = KeyChoice::Among(&self.delivered);
        self.follows_delivered = !self.follows_delivered && queues.choose(delivered).is_some();
        if self.follows_delivered {
            return delivered;
        }

        self.count = self.count.wrapping_add(1);
        KeyChoice::After(match self.count % 3 {
            1 => 1.0,
            2 => 0.0,
            _ => f64::from((self.count / 3).reverse_bits()) / f64::from(u32::MAX),
        })
    }
}
