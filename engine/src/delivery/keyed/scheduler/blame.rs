//! Finds the keys that a working service refuses, so that they cannot hold up the sink for good.
//!
//! While a sink waits for all earlier messages, no success can show that the service works. A key is
//! *blamed* on earlier evidence: it was refused, a request that started no earlier succeeded afterward,
//! and it was refused again. An outage never gives that sequence. The blame lasts until the key succeeds.
//!
//! A blamed key's clock runs between its refusals, while the sink waits. Any other failure stops it, and
//! so does any failure of a key that is not blamed, because that may be an outage.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

use tokio::time::Instant;

/// I9: beyond this many blamed keys, others are forgotten.
const BLAMED_MAX: usize = 16_384;

#[derive(Default)]
pub(super) struct KeyBlame {
    /// When the first refused request of each key started.
    suspects: HashMap<u64, Instant>,
    /// The suspects that a success has overtaken.
    overtaken: HashSet<u64>,
    blamed: BTreeMap<u64, BlameClock>,
    /// The keys whose failures since the last success may be an outage.
    unexplained: HashSet<u64>,
}

#[derive(Default)]
struct BlameClock {
    elapsed: Duration,
    running_since: Option<Instant>,
}

impl KeyBlame {
    pub(super) fn resume(clocks: &BTreeMap<u64, Duration>) -> Self {
        let blamed = clocks.iter().map(|(key, &elapsed)| {
            (
                *key,
                BlameClock {
                    elapsed,
                    running_since: None,
                },
            )
        });
        Self {
            blamed: blamed.collect(),
            ..Self::default()
        }
    }

    pub(super) fn clocks(&self) -> impl Iterator<Item = (u64, Duration)> {
        self.blamed.iter().map(|(key, clock)| (*key, clock.elapsed))
    }

    pub(super) fn is_blamed(&self, key: u64) -> bool {
        self.blamed.contains_key(&key)
    }

    pub(super) fn record_success(&mut self, started: Instant) {
        if !self.suspects.is_empty() {
            let overtaken = self.suspects.extract_if(|_, since| *since <= started);
            self.overtaken.extend(overtaken.map(|(key, _)| key));
        }
        self.unexplained.clear();
    }

    /// Suspects a key of the refusal of a request that started at the given time.
    pub(super) fn suspect(&mut self, key: u64, started: Instant) {
        if !self.is_blamed(key) && !self.overtaken.contains(&key) {
            self.suspects.entry(key).or_insert(started);
        }
    }

    pub(super) fn record_refusal(&mut self, key: u64, started: Instant) {
        if self.overtaken.remove(&key) {
            if self.blamed.len() >= BLAMED_MAX {
                self.blamed.pop_first();
            }
            self.blamed.insert(key, BlameClock::default());
            self.unexplained.remove(&key);
        }
        self.suspect(key, started);
    }

    pub(super) fn record_unexplained(&mut self, key: u64) {
        self.unexplained.insert(key);
    }

    /// Runs or stops a key's clock after a failure. If it runs, returns its time.
    pub(super) fn tick(&mut self, key: u64, may_run: bool, now: Instant) -> Option<Duration> {
        let clock = self.blamed.get_mut(&key)?;
        let since = clock.running_since.take();
        if !may_run || !self.unexplained.is_empty() {
            return None;
        }

        clock.elapsed += now - since.unwrap_or(now);
        clock.running_since = Some(now);
        Some(clock.elapsed)
    }

    /// Records that a key's message is settled. Its next one starts with no time, unless it `inherits` that.
    pub(super) fn record_settled(&mut self, key: u64, is_delivered: bool, inherits: bool) {
        self.suspects.remove(&key);
        self.overtaken.remove(&key);
        self.unexplained.remove(&key);
        if is_delivered {
            self.blamed.remove(&key);
        } else if !inherits && let Some(clock) = self.blamed.get_mut(&key) {
            *clock = BlameClock::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn i14_only_a_later_request_shows_that_the_service_works() {
        let start = Instant::now();
        let mut blame = KeyBlame::default();
        blame.record_refusal(7, start + SECOND);
        blame.record_success(start);
        blame.record_refusal(7, start + 2 * SECOND);
        assert!(!blame.is_blamed(7));

        blame.record_success(start + SECOND);
        assert!(!blame.is_blamed(7));
        blame.record_refusal(7, start + 3 * SECOND);
        assert!(blame.is_blamed(7));

        blame.record_settled(7, true, true);
        assert!(!blame.is_blamed(7));
    }

    #[test]
    fn i14_a_possible_outage_stops_the_clock() {
        let start = Instant::now();
        let mut blame = KeyBlame::resume(&[(7, SECOND)].into());
        assert_eq!(blame.tick(7, true, start), Some(SECOND));
        assert_eq!(blame.tick(7, false, start + SECOND), None);
        assert_eq!(blame.tick(7, true, start + 9 * SECOND), Some(SECOND));

        blame.record_unexplained(8);
        assert_eq!(blame.tick(7, true, start + 10 * SECOND), None);
        blame.record_success(start);
        blame.tick(7, true, start + 20 * SECOND);
        assert_eq!(blame.tick(7, true, start + 21 * SECOND), Some(2 * SECOND));
    }
}
