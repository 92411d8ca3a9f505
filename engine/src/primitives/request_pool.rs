//! Decides when the next request to a destination may start (I14).
//!
//! Sinks and lookups use the same rules: a [limit] on the requests in flight, an optional rate, the
//! pauses that the destination asks for, and [probes](health) during an outage. The pool does no I/O
//! and reads no clock.

mod health;
mod limit;
pub(crate) mod shared;
#[cfg(test)]
mod tests;

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind, RequestFailure};
use tokio::time::Instant;

use super::backoff::Backoff;
use health::DestinationHealth;
use limit::ConcurrencyLimit;

pub(crate) use health::RetryHistory;

/// The most requests that an adaptive pool has in flight (I9).
pub(crate) const REQUESTS_MAX: usize = 256;

/// Requests are spaced this much wider than a rate limit demands. They arrive with jitter, and one
/// too many in the service's own second would cost a whole `Retry-After`.
const RATE_MARGIN: f64 = 1.04;

/// A start that is late by up to this much, as timers are, does not lower the rate.
const TIMER_SLACK: Duration = Duration::from_millis(20);

/// A request that is turned away this often while others succeed has a limit of its own, and no
/// longer slows the whole destination.
const OWN_LIMIT_FAILURES: u32 = 4;

#[derive(Clone, Copy, Debug)]
pub(crate) struct PoolOptions {
    pub(crate) requests_max: usize,
    /// Whether the limit follows the destination's responses, instead of staying at the maximum.
    pub(crate) is_adaptive: bool,
    /// Maximum number of messages or keys per second.
    pub(crate) rate_limit: Option<u64>,
    /// The longest pause that the pool chooses by itself.
    pub(crate) pause_max: Duration,
}

/// Whether a request has failed before. During an outage, each kind has its own turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptKind {
    First,
    Retry,
}

/// Why a request failed, as far as that matters for retrying it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureClass {
    /// There was no connection, or the connector cannot tell. No message is to blame.
    Unreachable,
    Throttled,
    TimedOut,
    /// The destination may have processed the request.
    Uncertain,
    /// The destination answered that it has failed.
    Refused,
}

impl FailureClass {
    /// Returns whether the destination may have processed the request.
    pub(crate) fn is_uncertain(self) -> bool {
        matches!(self, Self::TimedOut | Self::Uncertain)
    }
}

/// A failure that a retry may overcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TransientFailure {
    pub(crate) class: FailureClass,
    /// The pause that the destination asked for, or zero.
    pub(crate) retry_after: Duration,
}

impl From<&ConnectorError> for TransientFailure {
    fn from(error: &ConnectorError) -> Self {
        let class = match error.request_failure() {
            _ if error.kind() == ErrorKind::Throttled => FailureClass::Throttled,
            None | Some(RequestFailure::NotSent) => FailureClass::Unreachable,
            Some(RequestFailure::TimedOut) => FailureClass::TimedOut,
            Some(RequestFailure::Answered) => FailureClass::Refused,
            Some(_) => FailureClass::Uncertain,
        };
        Self {
            class,
            retry_after: error.retry_after().unwrap_or_default(),
        }
    }
}

/// The requests to one destination.
#[derive(Debug)]
pub(crate) struct RequestPool {
    limit: ConcurrencyLimit,
    health: DestinationHealth,
    in_flight: usize,
    /// The time that the rate limit allots to one message.
    spacing: Duration,
    paced_until: Instant,
    paused_until: Instant,
    /// When the latest burst of throttled requests began, if nothing has succeeded since.
    throttled_at: Option<Instant>,
    /// The pauses for a destination that throttles without saying for how long.
    throttle_backoff: Backoff,
}

impl RequestPool {
    pub(crate) fn new(options: PoolOptions, now: Instant) -> Self {
        let margin = if options.is_adaptive {
            RATE_MARGIN
        } else {
            1.0
        };
        let spacing = options
            .rate_limit
            .map_or(0.0, |rate| margin / rate.max(1) as f64);

        Self {
            limit: ConcurrencyLimit::new(&options, now),
            health: DestinationHealth::new(&options),
            in_flight: 0,
            spacing: Duration::from_secs_f64(spacing),
            paced_until: now,
            paused_until: now,
            throttled_at: None,
            throttle_backoff: Backoff::new(Duration::from_millis(100), options.pause_max),
        }
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit.current()
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight
    }

    pub(crate) fn is_down(&self) -> bool {
        self.health.is_down()
    }

    /// Returns for how long a message has failed among successes, without real or suspected outages.
    pub(crate) fn proven_blame(&self, history: &RetryHistory, now: Instant) -> Option<Duration> {
        self.health
            .blamed_until(history, now - self.health.suspected_for(now))
    }

    /// Announces that the next success is that of a request that had failed.
    pub(crate) fn record_recovery(&mut self, now: Instant) {
        self.health.record_recovery(now);
    }

    /// Stops the time of all failing messages, because another node may have met an outage.
    pub(crate) fn suspect_outage(&mut self, now: Instant) {
        self.health.suspect_outage(now);
    }

    /// Returns how many requests have succeeded.
    pub(crate) fn successes(&self) -> u64 {
        self.health.successes()
    }

    /// Returns when a slot is free, regardless of an outage. `None` until another request ends.
    pub(crate) fn next_slot(&self) -> Option<Instant> {
        (self.in_flight < self.limit()).then_some(self.paced_until.max(self.paused_until))
    }

    /// Returns when a request may start. `None` until another request ends.
    pub(crate) fn next_start(&self, kind: AttemptKind) -> Option<Instant> {
        let slot = self.next_slot()?;
        Some(
            self.health
                .next_probe(kind)
                .map_or(slot, |probe| probe.max(slot)),
        )
    }

    /// Takes a slot. Returns the share of the rate limit that the request uses up.
    pub(crate) fn start(&mut self, kind: AttemptKind, messages: usize, now: Instant) -> Duration {
        self.in_flight += 1;
        self.limit.record_load(self.in_flight);
        self.health.record_start(kind, now);

        let share = self.spacing.mul_f64(messages as f64);
        let earliest = now.checked_sub(TIMER_SLACK).unwrap_or(now);
        self.paced_until = self.paced_until.max(earliest) + share;
        share
    }

    /// Frees a slot.
    pub(crate) fn release(&mut self) {
        self.in_flight -= 1;
    }

    pub(crate) fn record_success(&mut self, started: Instant, now: Instant) {
        if self.health.is_probe(started) {
            self.limit.restart(now);
        }
        self.health.record_success(now);
        self.limit.record_latency(started, now);

        if self
            .throttled_at
            .take_if(|since| *since <= started)
            .is_some()
        {
            self.throttle_backoff.reset();
        }
    }

    /// Records that the destination has accepted a request from another node.
    pub(crate) fn record_success_elsewhere(&mut self, now: Instant) {
        self.health.record_success(now);
    }

    /// Records that the destination rejected a request's content. That does not end an outage,
    /// because a gateway can reject requests while the service behind it is down.
    pub(crate) fn record_rejection(&mut self, now: Instant) {
        self.health.record_rejection(now);
    }

    /// Records a failure of the request for `key`, and returns when to retry it.
    pub(crate) fn record_failure(
        &mut self,
        key: u64,
        history: &mut RetryHistory,
        failure: TransientFailure,
        started: Instant,
        now: Instant,
    ) -> Instant {
        self.health.judge(history, failure.class, now);
        let is_own_limit = history.failures_among_successes() >= OWN_LIMIT_FAILURES;
        if !is_own_limit {
            self.pause(now + failure.retry_after);
        }

        if failure.class == FailureClass::Refused {
            self.health.record_refusal(now);
        }

        match failure.class {
            FailureClass::Throttled if is_own_limit => {}
            FailureClass::Throttled => self.throttle(key, failure.retry_after, started, now),
            FailureClass::Unreachable => self.health.record_failure(None, now),
            _ if history.is_to_blame() => self.health.record_suspicion(Some(key), now),
            FailureClass::TimedOut => {
                self.limit.shrink(started, now);
                self.health.record_failure(Some(key), now);
            }
            // These must not open the breaker: with many failing keys, they follow every success.
            FailureClass::Uncertain | FailureClass::Refused if history.is_known_to_fail() => {
                self.health.record_suspicion(Some(key), now);
            }
            FailureClass::Uncertain | FailureClass::Refused => {
                self.health.record_failure(Some(key), now);
            }
        }
        now + history.next_delay().max(failure.retry_after)
    }

    /// Starts no request before the given time.
    pub(crate) fn pause(&mut self, until: Instant) {
        self.paused_until = self.paused_until.max(until);
    }

    /// Ends every pause except that of the rate limit.
    pub(crate) fn retry_now(&mut self, now: Instant) {
        self.paused_until = now;
        self.health.probe_now(now);
    }

    fn throttle(&mut self, key: u64, retry_after: Duration, started: Instant, now: Instant) {
        // Requests that were in flight together count once.
        if self.throttled_at.is_some_and(|since| started < since) {
            return;
        }

        self.limit.shrink(started, now);
        if !retry_after.is_zero() {
            self.limit.hold(now + retry_after);
        } else if self.throttled_at.is_some() {
            let delay = self.throttle_backoff.next_delay();
            self.pause(now + delay);
        }
        self.health.record_failure(Some(key), now);
        self.throttled_at = Some(now);
    }
}
