//! Tells an outage from a failing message.
//!
//! A failure between other requests' successes counts against its message. No connection, or
//! failures of several keys with no success between them, is an outage. Only probes are sent then.
//!
//! If those keys were already failing, the outage is only *suspected*, and the next success decides:
//! it was one if a retry succeeds first, and none if a new message does.

use std::time::Duration;

use tokio::time::Instant;

use super::{AttemptKind, FailureClass, PoolOptions};
use crate::primitives::backoff::Backoff;

/// An outage takes this many failures in a row, of this many keys.
const OUTAGE_FAILURES: u32 = 5;
const OUTAGE_KEYS: usize = 3;

const PROBE_INTERVAL_INITIAL: Duration = Duration::from_millis(250);
const PROBE_INTERVAL_MAX: Duration = Duration::from_mins(1);

/// I13: outages that follow each other this closely are probably one run of failing keys amid healthy ones.
const RELAPSE_WITHIN: Duration = Duration::from_secs(30);

/// So each of them tries twice as many new keys at once as the last, within these bounds.
const QUICK_PROBES_MIN: u32 = 16;
const QUICK_PROBES_MAX: u32 = 256;

/// The failures of one request.
#[derive(Clone, Debug)]
pub(crate) struct RetryHistory {
    backoff: Backoff,
    /// The destination's number of successes at the latest failure.
    successes_seen: Option<u64>,
    failures_among_successes: u32,
    /// The first failure that counted against the message, and the total downtime by then.
    first_blamed: Option<(Instant, Duration)>,
    blamed_for: Option<Duration>,
    inherited: Option<Duration>,
    /// Whether earlier messages of its key were refused while others succeeded.
    has_blamed_key: bool,
}

impl RetryHistory {
    pub(crate) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            successes_seen: None,
            failures_among_successes: 0,
            first_blamed: None,
            blamed_for: None,
            inherited: None,
            has_blamed_key: false,
        }
    }

    /// Continues the time for which an earlier run has blamed the message.
    pub(crate) fn resume(&mut self, elapsed: Duration) {
        self.failures_among_successes = 2;
        self.inherited = Some(elapsed);
    }

    pub(crate) fn blame_key(&mut self) {
        self.has_blamed_key = true;
    }

    /// Returns whether a further failure is no sign of an outage.
    pub(crate) fn is_known_to_fail(&self) -> bool {
        self.failures_among_successes > 0 || self.has_blamed_key
    }

    /// Returns how often the request failed again after another had succeeded.
    pub(crate) fn failures_among_successes(&self) -> u32 {
        self.failures_among_successes
    }

    /// Returns whether the message is the cause. A single failure after a success does not show
    /// that, because it is also how an outage begins.
    pub(crate) fn is_to_blame(&self) -> bool {
        self.failures_among_successes > 1
    }

    /// If the latest failure counts against the message, returns for how long it has been failing,
    /// without outages.
    pub(crate) fn blamed_for(&self) -> Option<Duration> {
        self.blamed_for
    }

    pub(crate) fn next_delay(&mut self) -> Duration {
        self.backoff.next_delay()
    }
}

#[derive(Debug)]
pub(super) struct DestinationHealth {
    /// With one request at a time, no other key can be tried, so one key's failures are an outage.
    is_serial: bool,
    probe_backoff: Backoff,
    successes: u64,
    /// Without the failures for which a message is to blame.
    unexplained_failures: FailureStreak,
    all_failures: FailureStreak,
    /// Set during an outage, also a suspected one.
    suspected_since: Option<Instant>,
    outage: Option<DestinationOutage>,
    /// The total length of the outages that have ended.
    downtime: Duration,
    /// When the last of them did, and how many quick probes it had begun with.
    outage_ended: Option<Instant>,
    quick_probes: u32,
}

/// Failures with no success or rejection between them.
#[derive(Debug, Default)]
struct FailureStreak {
    count: u32,
    keys: Vec<u64>,
}

impl FailureStreak {
    /// Adds a failure, and returns whether the streak now looks like an outage.
    fn add(&mut self, key: Option<u64>) -> bool {
        self.count = self.count.saturating_add(1);
        if let Some(key) = key
            && self.keys.len() < OUTAGE_KEYS
            && !self.keys.contains(&key)
        {
            self.keys.push(key);
        }
        self.count >= OUTAGE_FAILURES && (key.is_none() || self.keys.len() >= OUTAGE_KEYS)
    }
}

#[derive(Debug)]
struct DestinationOutage {
    since: Instant,
    /// The next probe of each [`AttemptKind`]. A few failing keys can look like an outage, and their
    /// backoff must not delay the new message that would disprove it.
    probes: [(Instant, Backoff); 2],
    /// How many more first attempts need not wait for their turn.
    quick_probes: u32,
}

impl DestinationHealth {
    pub(super) fn new(options: &PoolOptions) -> Self {
        Self {
            is_serial: options.requests_max == 1,
            probe_backoff: Backoff::new(
                PROBE_INTERVAL_INITIAL,
                options.pause_max.min(PROBE_INTERVAL_MAX),
            ),
            successes: 0,
            unexplained_failures: FailureStreak::default(),
            all_failures: FailureStreak::default(),
            suspected_since: None,
            outage: None,
            downtime: Duration::ZERO,
            outage_ended: None,
            quick_probes: 0,
        }
    }

    pub(super) fn successes(&self) -> u64 {
        self.successes
    }

    pub(super) fn is_down(&self) -> bool {
        self.outage.is_some()
    }

    pub(super) fn is_probe(&self, started: Instant) -> bool {
        self.outage
            .as_ref()
            .is_some_and(|outage| started > outage.since)
    }

    pub(super) fn next_probe(&self, kind: AttemptKind) -> Option<Instant> {
        let outage = self.outage.as_ref()?;
        let is_quick = kind == AttemptKind::First && outage.quick_probes > 0;
        (!is_quick).then_some(outage.probes[kind as usize].0)
    }

    pub(super) fn probe_now(&mut self, now: Instant) {
        for (due, _) in self.outage.iter_mut().flat_map(|outage| &mut outage.probes) {
            *due = now;
        }
    }

    /// I13: a service that answers may refuse only a run of keys, so untried ones do not back off.
    pub(super) fn record_refusal(&mut self, now: Instant) {
        if let Some(outage) = &mut self.outage {
            let (due, _) = &mut outage.probes[AttemptKind::First as usize];
            *due = (*due).min(now + PROBE_INTERVAL_INITIAL);
        }
    }

    pub(super) fn record_start(&mut self, kind: AttemptKind, now: Instant) {
        let Some(outage) = &mut self.outage else {
            return;
        };

        if kind == AttemptKind::First && outage.quick_probes > 0 {
            outage.quick_probes -= 1;
        } else {
            let (due, backoff) = &mut outage.probes[kind as usize];
            *due = now + backoff.next_delay();
        }
    }

    pub(super) fn record_success(&mut self, now: Instant) {
        self.successes += 1;
        self.end_streak();
        if self.outage.take().is_some() {
            self.outage_ended = Some(now);
            self.record_recovery(now);
        }
        self.suspected_since = None;
    }

    /// Confirms a suspected outage up to now. It goes on if the destination is still down.
    pub(super) fn record_recovery(&mut self, now: Instant) {
        self.downtime += self.suspected_for(now);
        self.suspected_since = self.is_down().then_some(now);
    }

    pub(super) fn suspected_for(&self, now: Instant) -> Duration {
        self.suspected_since
            .map_or(Duration::ZERO, |since| now - since)
    }

    /// Counts a failure toward a suspected outage only.
    pub(super) fn record_suspicion(&mut self, key: Option<u64>, now: Instant) {
        if self.all_failures.add(key) {
            self.suspect_outage(now);
        }
    }

    pub(super) fn suspect_outage(&mut self, now: Instant) {
        self.suspected_since.get_or_insert(now);
    }

    /// Returns for how long a message was blamed by the given time, without the outages that have ended.
    pub(super) fn blamed_until(&self, history: &RetryHistory, time: Instant) -> Option<Duration> {
        let Some((since, downtime)) = history.first_blamed else {
            return history.inherited;
        };
        let elapsed = (time - since + downtime).saturating_sub(self.downtime);
        Some(elapsed + history.inherited.unwrap_or_default())
    }

    pub(super) fn record_rejection(&mut self, now: Instant) {
        self.end_streak();
        self.probe_now(now);
    }

    /// Counts a failure toward an outage. It has no key if no message can be its cause.
    pub(super) fn record_failure(&mut self, key: Option<u64>, now: Instant) {
        if self.is_down() {
            return;
        }

        let key = key.filter(|_| !self.is_serial);
        self.record_suspicion(key, now);
        if self.unexplained_failures.add(key) {
            let is_relapse = key.is_some()
                && (self.outage_ended).is_some_and(|ended| now - ended < RELAPSE_WITHIN);
            self.quick_probes = if is_relapse {
                (self.quick_probes * 2).clamp(QUICK_PROBES_MIN, QUICK_PROBES_MAX)
            } else {
                0
            };

            let mut backoff = self.probe_backoff;
            let due = now + backoff.next_delay();
            self.outage = Some(DestinationOutage {
                since: now,
                probes: [(due, self.probe_backoff); 2],
                quick_probes: self.quick_probes,
            });
        }
    }

    /// Adds a failure to a request's history, and decides whether it counts against the message.
    pub(super) fn judge(&self, history: &mut RetryHistory, class: FailureClass, now: Instant) {
        let seen = history.successes_seen.replace(self.successes);
        let have_others_succeeded = seen.is_some_and(|seen| seen < self.successes);
        history.blamed_for = None;
        if self.is_down() || class == FailureClass::Unreachable {
            return;
        }

        history.failures_among_successes = history
            .failures_among_successes
            .saturating_add(have_others_succeeded.into());
        if class == FailureClass::Throttled {
            return;
        }

        if have_others_succeeded || history.inherited.is_some() {
            history.first_blamed.get_or_insert((now, self.downtime));
        }
        // The blame stays when other requests cease, because the message itself may have stopped them.
        history.blamed_for = self.blamed_until(history, now);
    }

    fn end_streak(&mut self) {
        self.unexplained_failures = FailureStreak::default();
        self.all_failures = FailureStreak::default();
    }
}
