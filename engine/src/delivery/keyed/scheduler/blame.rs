//! Finds the keys that a working service refuses, so that they cannot hold up the sink for good.
//!
//! While a sink waits for all earlier messages, no success can show that the service works. A key is
//! *blamed* on earlier evidence: it was refused, a request that was sent later succeeded afterward,
//! and it was refused again. The blame lasts until the key succeeds, or has had no message for a while.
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
    /// For each key, its first attempt that was refused.
    suspects: HashMap<u64, Refusal>,
    /// The suspects that a success has overtaken.
    overtaken: HashSet<u64>,
    blamed: BTreeMap<u64, BlameClock>,
    /// The keys whose failures since the last success may be an outage.
    unexplained: HashSet<u64>,
    /// The keys that still have messages, and whose last one kept failing while others succeeded.
    given_up: HashSet<u64>,
    /// Whether a checkpoint should store other keys than before.
    is_changed: bool,
}

struct Refusal {
    serial: u64,
    at: Instant,
}

#[derive(Default)]
struct BlameClock {
    elapsed: Duration,
    running_since: Option<Instant>,
    /// When the key's last message was given up.
    idle_since: Option<Instant>,
}

impl KeyBlame {
    pub(super) fn resume(clocks: &BTreeMap<u64, Duration>) -> Self {
        let blamed = clocks.iter().map(|(key, &elapsed)| {
            (
                *key,
                BlameClock {
                    elapsed,
                    ..BlameClock::default()
                },
            )
        });
        Self {
            blamed: blamed.collect(),
            ..Self::default()
        }
    }

    pub(super) fn clocks(&self) -> impl Iterator<Item = (u64, Duration)> {
        let active = self
            .blamed
            .iter()
            .filter(|(_, clock)| clock.idle_since.is_none());
        active.map(|(key, clock)| (*key, clock.elapsed))
    }

    pub(super) fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    pub(super) fn is_blamed(&self, key: u64) -> bool {
        self.blamed.contains_key(&key)
    }

    pub(super) fn has_unexplained(&self) -> bool {
        !self.unexplained.is_empty()
    }

    pub(super) fn record_given_up(&mut self, key: u64) {
        self.given_up.insert(key);
    }

    pub(super) fn was_given_up(&self, key: u64) -> bool {
        self.given_up.contains(&key)
    }

    pub(super) fn are_only_given_up_unexplained(&self) -> bool {
        self.unexplained.is_subset(&self.given_up)
    }

    pub(super) fn record_success(&mut self, serial: u64) {
        self.overtake(|refusal| refusal.serial < serial);
    }

    /// Records that another node's request has succeeded, given when it was sent.
    pub(super) fn record_success_elsewhere(&mut self, sent: Instant) {
        self.overtake(|refusal| refusal.at < sent);
    }

    fn overtake(&mut self, is_earlier: impl Fn(&Refusal) -> bool) {
        if !self.suspects.is_empty() {
            let overtaken = self.suspects.extract_if(|_, refusal| is_earlier(refusal));
            self.overtaken.extend(overtaken.map(|(key, _)| key));
        }
        self.unexplained.clear();
    }

    /// Suspects a key of the refusal of an attempt.
    pub(super) fn suspect(&mut self, key: u64, serial: u64, now: Instant) {
        if !self.is_blamed(key) && !self.overtaken.contains(&key) {
            self.suspects
                .entry(key)
                .or_insert(Refusal { serial, at: now });
        }
    }

    pub(super) fn record_refusal(&mut self, key: u64, serial: u64, now: Instant) {
        if self.overtaken.remove(&key) {
            self.blame(key);
        }
        self.suspect(key, serial, now);
    }

    pub(super) fn blame(&mut self, key: u64) {
        if self.is_blamed(key) {
            return;
        }

        if self.blamed.len() >= BLAMED_MAX {
            self.blamed.pop_first();
        }
        self.blamed.insert(key, BlameClock::default());
        self.unexplained.remove(&key);
        self.is_changed = true;
    }

    /// Records that a key has no message left.
    pub(super) fn record_idle(&mut self, key: u64, now: Instant) {
        self.given_up.remove(&key);
        if let Some(clock) = self.blamed.get_mut(&key) {
            *clock = BlameClock {
                idle_since: Some(now),
                ..BlameClock::default()
            };
            self.is_changed = true;
        }
    }

    /// Records that a key has a message again. It is forgiven if it had none for `memory`.
    pub(super) fn record_active(&mut self, key: u64, memory: Duration, now: Instant) {
        if let Some(since) = self
            .blamed
            .get_mut(&key)
            .and_then(|clock| clock.idle_since.take())
        {
            self.is_changed = true;
            if now - since > memory {
                self.blamed.remove(&key);
            }
        }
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
            self.given_up.remove(&key);
            self.is_changed |= self.blamed.remove(&key).is_some();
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
        let now = Instant::now();
        let mut blame = KeyBlame::default();
        blame.record_refusal(7, 2, now);
        blame.record_success(1);
        blame.record_refusal(7, 4, now);
        assert!(!blame.is_blamed(7));

        blame.record_success(3);
        assert!(!blame.is_blamed(7));
        blame.record_refusal(7, 5, now);
        assert!(blame.is_blamed(7));

        blame.record_settled(7, true, true);
        assert!(!blame.is_blamed(7));
    }

    #[test]
    fn i14_a_key_without_messages_loses_its_time_and_then_its_blame() {
        let start = Instant::now();
        let mut blame = KeyBlame::resume(&[(7, SECOND)].into());
        blame.record_idle(7, start);
        assert_eq!(blame.clocks().count(), 0);
        blame.record_active(7, SECOND, start);
        assert_eq!(blame.tick(7, true, start), Some(Duration::ZERO));

        blame.record_idle(7, start);
        blame.record_active(7, SECOND, start + 2 * SECOND);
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
        blame.record_success(1);
        blame.tick(7, true, start + 20 * SECOND);
        assert_eq!(blame.tick(7, true, start + 21 * SECOND), Some(2 * SECOND));
    }
}
