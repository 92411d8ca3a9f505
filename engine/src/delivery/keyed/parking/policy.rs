//! Decides which keys are parked. It does no I/O and reads no clock.
//!
//! A key is *stuck* if its request keeps failing or hangs, and *slow* if a long queue waits behind it.
//! Either is parked once nothing else can be sent, because the queues or the quota are full. A stuck
//! key is also parked after a while if it keeps delivered messages in the buffer. In an outage, an
//! untried key is usually ready, so the backlog stays where it is. The exception is a service that
//! refuses requests while the queues are full: each key that it refuses is parked, to reach others.

use std::time::Duration;

use crate::{delivery::keyed::queues::QueueBlockage, primitives::request_pool::FailureClass};

/// How long a key may hold up all others.
const BLOCKING_PATIENCE: Duration = Duration::from_secs(1);

/// How long a key may hold the cursor, and how long a request may take before it counts as stuck.
pub(super) const PINNING_PATIENCE: Duration = Duration::from_secs(5);

/// The share of the queues from which a key can count as slow.
const SLOW_SHARE: f64 = 1.0 / 16.0;

/// The share of the quota from which no key may keep delivered messages in the buffer.
const SHORT_QUOTA_SHARE: f64 = 0.5;

/// The state of a sink.
#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Pressure {
    pub(super) blockage: Option<QueueBlockage>,
    /// The class of the latest failure, if nothing has succeeded since.
    pub(super) last_failure: Option<FailureClass>,
    pub(super) is_down: bool,
    /// Whether every key in memory has a request, is held or is parked.
    pub(super) has_tried_all: bool,
    /// Whether messages after the cursor are settled.
    pub(super) is_overtaken: bool,
    /// Whether a next owner may be waiting to learn which keys are left.
    pub(super) is_handing_over: bool,
    /// Whether stuck keys may keep delivered messages in the buffer while there is space.
    pub(super) is_patient: bool,
    pub(super) quota_share: f64,
}

/// A key that is not parked.
#[derive(Clone, Copy)]
pub(in crate::delivery::keyed) struct KeyLoad {
    pub(in crate::delivery::keyed) key: u64,
    /// Its share of the records in the queues or of their bytes, whichever is larger.
    pub(in crate::delivery::keyed) share: f64,
    /// For how long its first record that is in no request has waited.
    pub(in crate::delivery::keyed) waited: Duration,
    pub(in crate::delivery::keyed) stuck_for: Option<Duration>,
}

impl Pressure {
    /// Returns whether nothing more can be sent until some records leave the queues.
    pub(super) fn is_blocked(&self) -> bool {
        matches!(
            self.blockage,
            Some(QueueBlockage::Capacity | QueueBlockage::Edit)
        ) && self.has_tried_all
    }

    /// Returns the keys to park, beginning with the longest queue.
    pub(super) fn choose(&self, loads: impl FnOnce() -> Vec<KeyLoad>) -> Vec<u64> {
        // Trying each key would take long, and a next owner is waiting with all of its own.
        if self.is_handing_over && self.is_down && self.last_failure == Some(FailureClass::Refused)
        {
            return loads().into_iter().map(|load| load.key).collect();
        }

        // The queues may hold nothing but a run of keys that the service refuses.
        let must_read_on = self.is_down
            && self.last_failure == Some(FailureClass::Refused)
            && self.blockage == Some(QueueBlockage::Capacity);
        // No message is to blame without a connection, and an untried key can tell whether there is an outage.
        if self.last_failure == Some(FailureClass::Unreachable)
            || (self.is_down && !must_read_on && !self.has_tried_all)
        {
            return Vec::new();
        }

        let is_short_of_space = self.is_overtaken && self.quota_share >= SHORT_QUOTA_SHARE;
        let is_pressed = must_read_on
            || self.is_blocked()
            || (self.has_tried_all && (is_short_of_space || self.is_handing_over));
        if !is_pressed && (!self.is_overtaken || (self.is_patient && !is_short_of_space)) {
            return Vec::new();
        }

        let patience = if is_pressed {
            BLOCKING_PATIENCE
        } else {
            PINNING_PATIENCE
        };
        let mut loads = loads();
        loads.retain(|load| {
            let is_slow =
                is_pressed && load.share >= SLOW_SHARE && load.waited >= BLOCKING_PATIENCE;
            is_slow || load.stuck_for >= Some(patience)
        });
        loads.sort_unstable_by(|a, b| b.share.total_cmp(&a.share));

        // In an outage, park just enough to read on.
        if self.is_down && !self.is_overtaken {
            loads.truncate(1);
        }
        loads.into_iter().map(|load| load.key).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i13_a_handover_does_not_wait_until_a_run_of_refused_keys_has_been_tried() {
        let untried = KeyLoad {
            key: 5,
            share: 0.01,
            waited: Duration::ZERO,
            stuck_for: None,
        };
        for (is_handing_over, keys) in [(true, vec![5]), (false, vec![])] {
            let pressure = Pressure {
                is_handing_over,
                is_down: true,
                last_failure: Some(FailureClass::Refused),
                ..Pressure::default()
            };
            assert_eq!(pressure.choose(|| vec![untried]), keys);
        }
    }

    #[test]
    fn i13_a_key_is_parked_only_if_that_frees_something() {
        let load = |key, share, stuck_seconds: Option<u64>| KeyLoad {
            key,
            share,
            waited: BLOCKING_PATIENCE,
            stuck_for: stuck_seconds.map(Duration::from_secs),
        };
        let loads = [
            load(5, 0.9, None),
            load(6, 0.02, Some(2)),
            load(7, 0.01, Some(9)),
            load(8, 0.01, None),
        ];
        let idle = Pressure {
            has_tried_all: true,
            ..Pressure::default()
        };
        let full = Pressure {
            blockage: Some(QueueBlockage::Capacity),
            ..idle
        };
        let table: [(Pressure, &[u64]); 7] = [
            (idle, &[]),
            (
                Pressure {
                    is_overtaken: true,
                    ..idle
                },
                &[7],
            ),
            (full, &[5, 6, 7]),
            (
                Pressure {
                    is_handing_over: true,
                    ..idle
                },
                &[5, 6, 7],
            ),
            (
                Pressure {
                    has_tried_all: false,
                    ..full
                },
                &[],
            ),
            (
                Pressure {
                    is_down: true,
                    ..full
                },
                &[5],
            ),
            (
                Pressure {
                    last_failure: Some(FailureClass::Unreachable),
                    ..full
                },
                &[],
            ),
        ];

        for (row, (pressure, keys)) in table.into_iter().enumerate() {
            assert_eq!(pressure.choose(|| loads.into()), keys, "row {row}");
        }
    }
}
