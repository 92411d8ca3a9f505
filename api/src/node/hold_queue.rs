//! Limits and metrics for push requests that wait for their workflow's next owner.

use std::time::Duration;

use prometheus::{IntCounterVec, IntGauge, Opts, Registry};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Maximum total size of all held requests (I9).
const BYTES_MAX: usize = 128 << 20;

/// Delay between the attempts of a request, and its increase for each request that is held. Together
/// they limit a node to 2,000 attempts per second.
const RETRY_INTERVAL: Duration = Duration::from_millis(25);
const RETRY_INTERVAL_PER_REQUEST: Duration = Duration::from_micros(500);

/// The push requests that a node holds while their workflows have no owner.
#[derive(Debug)]
pub struct HoldQueue {
    timeout: Duration,
    requests: Semaphore,
    bytes: Semaphore,
    held: IntGauge,
    outcomes: IntCounterVec,
}

/// How holding a request ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum HoldOutcome {
    /// It was passed to an owner.
    Passed,
    /// No owner appeared in time, or the workflow stopped or failed.
    Expired,
    /// The client disconnected.
    Canceled,
    /// The queue was full.
    Rejected,
}

impl HoldOutcome {
    const ALL: [Self; 4] = [Self::Passed, Self::Expired, Self::Canceled, Self::Rejected];

    fn label(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Expired => "expired",
            Self::Canceled => "canceled",
            Self::Rejected => "rejected",
        }
    }
}

/// One request's share of the queue.
pub(crate) struct HoldSlot<'a> {
    queue: &'a HoldQueue,
    /// Recorded when the slot is dropped.
    pub(crate) outcome: HoldOutcome,
    _permits: (SemaphorePermit<'a>, SemaphorePermit<'a>),
}

impl HoldQueue {
    /// Creates a queue that holds up to `requests_max` requests for up to `timeout` each, and
    /// registers its metrics.
    ///
    /// # Errors
    /// Fails if the registry already has the metrics of another queue.
    pub fn new(
        timeout: Duration,
        requests_max: usize,
        registry: &Registry,
    ) -> prometheus::Result<Self> {
        let held = IntGauge::new(
            "hermod_push_held_requests",
            "Push requests that are waiting for their workflow's next owner",
        )?;
        let outcomes = Opts::new(
            "hermod_push_holds_total",
            "Push requests that arrived while their workflow had no owner, by outcome",
        );
        let outcomes = IntCounterVec::new(outcomes, &["outcome"])?;
        for outcome in HoldOutcome::ALL {
            outcomes.with_label_values(&[outcome.label()]);
        }
        registry.register(Box::new(held.clone()))?;
        registry.register(Box::new(outcomes.clone()))?;
        Ok(Self {
            timeout,
            requests: Semaphore::new(requests_max.min(Semaphore::MAX_PERMITS)),
            bytes: Semaphore::new(BYTES_MAX),
            held,
            outcomes,
        })
    }

    /// Returns whether no request is being held.
    pub fn is_empty(&self) -> bool {
        self.held.get() == 0
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns how long a held request waits before its next attempt.
    pub(crate) fn retry_interval(&self) -> Duration {
        let held = u32::try_from(self.held.get()).unwrap_or(0);
        RETRY_INTERVAL + RETRY_INTERVAL_PER_REQUEST * held
    }

    /// Admits a request of the given size, unless the queue is full (I9).
    pub(crate) fn admit(&self, bytes: usize) -> Option<HoldSlot<'_>> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        let request = self.requests.try_acquire().ok();
        let Some(permits) = request.zip(self.bytes.try_acquire_many(bytes).ok()) else {
            self.record(HoldOutcome::Rejected);
            return None;
        };
        self.held.inc();
        Some(HoldSlot {
            queue: self,
            outcome: HoldOutcome::Canceled,
            _permits: permits,
        })
    }

    fn record(&self, outcome: HoldOutcome) {
        self.outcomes.with_label_values(&[outcome.label()]).inc();
    }
}

impl Drop for HoldSlot<'_> {
    fn drop(&mut self) {
        self.queue.record(self.outcome);
        self.queue.held.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i9_queue_is_bounded_in_requests_and_bytes() {
        let queue = HoldQueue::new(Duration::from_secs(1), 2, &Registry::new()).unwrap();
        let large = queue.admit(BYTES_MAX - 1).unwrap();
        assert!(queue.admit(2).is_none());
        let small = queue.admit(1).unwrap();
        assert!(queue.admit(0).is_none());
        drop((large, small));
        assert!(queue.is_empty());
        assert!(queue.admit(BYTES_MAX).is_some());
        let count = |outcome| queue.outcomes.with_label_values(&[outcome]).get();
        assert_eq!((count("rejected"), count("canceled")), (2, 3));
    }
}
