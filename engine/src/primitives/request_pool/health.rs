//! Tells an outage from a failing message.
//!
//! A failure between other requests' successes counts against its message. No connection, or
//! failures of several keys with no success between them, is an outage. Only probes are sent then.

use std::time::Duration;

use tokio::time::Instant;

use super::{AttemptKind, FailureClass, PoolOptions};
use crate::primitives::backoff::Backoff;

/// An outage takes this many failures in a row, of this many keys.
const OUTAGE_FAILURES: u32 = 5;
const OUTAGE_KEYS: usize = 3;

const PROBE_INTERVAL_INITIAL: Duration = Duration::from_millis(250);
const PROBE_INTERVAL_MAX: Duration = Duration::from_mins(1);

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
}

impl RetryHistory {
    pub(crate) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            successes_seen: None,
            failures_among_successes: 0,
            first_blamed: None,
            blamed_for: None,
        }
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
    consecutive_failures: u32,
    failed_keys: Vec<u64>,
    outage: Option<DestinationOutage>,
    /// The total length of the outages that have ended.
    downtime: Duration,
}

#[derive(Debug)]
struct DestinationOutage {
    since: Instant,
    /// The next probe of each [`AttemptKind`]. A few failing keys can look like an outage, and their
    /// backoff must not delay the new message that would disprove it.
    probes: [(Instant, Backoff); 2],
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
            consecutive_failures: 0,
            failed_keys: Vec::new(),
            outage: None,
            downtime: Duration::ZERO,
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
        Some(self.outage.as_ref()?.probes[kind as usize].0)
    }

    pub(super) fn probe_now(&mut self, now: Instant) {
        for (due, _) in self.outage.iter_mut().flat_map(|outage| &mut outage.probes) {
            *due = now;
        }
    }

    pub(super) fn record_start(&mut self, kind: AttemptKind, now: Instant) {
        if let Some(outage) = &mut self.outage {
            let (due, backoff) = &mut outage.probes[kind as usize];
            *due = now + backoff.next_delay();
        }
    }

    pub(super) fn record_success(&mut self, now: Instant) {
        self.successes += 1;
        self.end_streak();
        if let Some(outage) = self.outage.take() {
            self.downtime += now - outage.since;
        }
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

        self.consecutive_failures = self.consecutive_failures.saturating_add(1);
        if let Some(key) = key
            && !self.failed_keys.contains(&key)
        {
            self.failed_keys.push(key);
        }

        let is_general = key.is_none() || self.is_serial || self.failed_keys.len() >= OUTAGE_KEYS;
        if is_general && self.consecutive_failures >= OUTAGE_FAILURES {
            let mut backoff = self.probe_backoff;
            let due = now + backoff.next_delay();
            self.outage = Some(DestinationOutage {
                since: now,
                probes: [(due, self.probe_backoff); 2],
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

        if have_others_succeeded {
            history.first_blamed.get_or_insert((now, self.downtime));
        }
        // The blame stays when other requests cease, because the message itself may have stopped them.
        history.blamed_for = history
            .first_blamed
            .map(|(since, downtime)| (now - since + downtime).saturating_sub(self.downtime));
    }

    fn end_streak(&mut self) {
        self.consecutive_failures = 0;
        self.failed_keys.clear();
    }
}
