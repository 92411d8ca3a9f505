//! Circuit breaker: pauses an unreachable sink, then probes it with one small batch before
//! resuming.
//!
//! There is no explicit "open" flag. The state is derived from the outcomes and times of writes, so
//! it can neither get stuck nor be lost.

use std::{collections::VecDeque, pin::pin, time::Duration};

use tokio::{
    sync::Notify,
    time::{Instant, sleep, sleep_until},
};

use crate::{
    observe::flow::BreakerState,
    primitives::{backoff::Backoff, mutex::Mutex},
};

/// Number of consecutive failures that opens the breaker.
const CONSECUTIVE_FAILURES_MAX: u32 = 5;

/// Number of recent writes tracked. The breaker opens if half of them failed.
const WINDOW_WRITES: usize = 20;

/// Writes older than this are ignored.
const WINDOW_DURATION: Duration = Duration::from_secs(30);

/// Initial and maximum pause: long enough for the target to restart, but short enough to notice its
/// recovery.
const PAUSE_INITIAL: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// Outage tracking shared by all writers of one sink.
#[derive(Debug)]
pub(super) struct CircuitBreaker {
    history: Mutex<BreakerHistory>,
    /// Wakes writers that are waiting for another writer's probe.
    probe_finished: Notify,
}

#[derive(Debug)]
struct BreakerHistory {
    /// Failures since the sink last responded.
    consecutive_failures: u32,
    /// End time of each recent write, and whether it failed with an outage.
    recent: VecDeque<(Instant, bool)>,
    /// The pause after the latest failure. Cleared when a write succeeds.
    pause: Option<BreakerPause>,
    backoff: Backoff,
    /// Whether a writer is currently probing the sink.
    is_probing: bool,
}

#[derive(Clone, Copy, Debug)]
struct BreakerPause {
    started_at: Instant,
    ends_at: Instant,
}

/// Permission to write the probe batch. Released on drop.
pub(super) struct BreakerProbePermit<'a>(&'a CircuitBreaker);

impl Drop for BreakerProbePermit<'_> {
    fn drop(&mut self) {
        self.0.history.lock().is_probing = false;
        self.0.probe_finished.notify_waiters();
    }
}

impl CircuitBreaker {
    /// Creates a closed breaker whose pauses do not exceed the given maximum.
    pub(super) fn new(max_pause: Duration) -> Self {
        Self {
            history: Mutex::new(BreakerHistory {
                consecutive_failures: 0,
                recent: VecDeque::with_capacity(WINDOW_WRITES),
                pause: None,
                backoff: Backoff::new(PAUSE_INITIAL.min(max_pause), PAUSE_MAX.min(max_pause)),
                is_probing: false,
            }),
            probe_finished: Notify::new(),
        }
    }

    pub(super) fn state(&self) -> BreakerState {
        match self.history.lock().pause {
            None => BreakerState::Closed,
            Some(pause) if pause.ends_at > Instant::now() => BreakerState::Open,
            Some(_) => BreakerState::HalfOpen,
        }
    }

    /// Waits until the sink may be written to. If a permit is returned, the write must be a small
    /// probe batch.
    pub(super) async fn admit(&self) -> Option<BreakerProbePermit<'_>> {
        loop {
            let mut probe_finished = pin!(self.probe_finished.notified());
            probe_finished.as_mut().enable();
            let pause_end = {
                let mut history = self.history.lock();
                let pause = history.pause?;
                let has_elapsed = pause.ends_at <= Instant::now();
                if has_elapsed && !history.is_probing {
                    history.is_probing = true;
                    return Some(BreakerProbePermit(self));
                }
                (!has_elapsed).then_some(pause.ends_at)
            };
            match pause_end {
                Some(pause_end) => tokio::select! {
                    () = sleep_until(pause_end) => {}
                    () = probe_finished => {}
                },
                None => probe_finished.await,
            }
        }
    }

    /// Records that the sink rejected messages for their content. That neither closes nor reopens
    /// the breaker: a gateway can reject a request while the service behind it is down.
    pub(super) fn record_data_error(&self) {
        let mut history = self.history.lock();
        if history.pause.is_none() {
            history.record(false);
            history.consecutive_failures = 0;
        }
    }

    /// Records that the sink accepted messages in a write started at the given time.
    pub(super) fn record_success(&self, started: Instant) {
        let mut history = self.history.lock();
        history.record(false);
        history.consecutive_failures = 0;
        // A response to a write from before the outage does not close the breaker.
        if history
            .pause
            .is_some_and(|pause| started >= pause.started_at)
        {
            history.pause = None;
            history.recent.clear();
            history.backoff.reset();
            drop(history);
            self.probe_finished.notify_waiters();
        }
    }

    /// Records the failure of an operation started at the given time, and returns whether the
    /// breaker is open. The pause lasts at least `wait`, or exactly `wait` if `is_exact` is set.
    pub(super) fn record_failure(&self, started: Instant, wait: Duration, is_exact: bool) -> bool {
        let mut history = self.history.lock();
        history.record(true);
        if history
            .pause
            .is_some_and(|pause| started < pause.started_at)
        {
            // The write was already in flight when the breaker opened, so it adds no information.
            return true;
        }
        history.consecutive_failures = history.consecutive_failures.saturating_add(1);
        if history.pause.is_none()
            && history.consecutive_failures < CONSECUTIVE_FAILURES_MAX
            && !history.is_failure_rate_exceeded()
        {
            return false;
        }
        let pause = history.backoff.next_delay();
        let now = Instant::now();
        history.pause = Some(BreakerPause {
            started_at: now,
            ends_at: now + if is_exact { wait } else { wait.max(pause) },
        });
        true
    }

    /// Ends the pause, so that the next write probes the sink.
    pub(super) fn retry_now(&self) {
        if let Some(pause) = &mut self.history.lock().pause {
            pause.ends_at = Instant::now();
        }
        self.probe_finished.notify_waiters();
    }

    /// Waits after a failure: until the pause ends if the breaker is open, otherwise for `wait`.
    pub(super) async fn wait_after_failure(&self, wait: Duration) {
        let pause = self.history.lock().pause;
        match pause {
            Some(pause) => sleep_until(pause.ends_at).await,
            None => sleep(wait).await,
        }
    }
}

impl BreakerHistory {
    fn record(&mut self, is_outage: bool) {
        if self.recent.len() >= WINDOW_WRITES {
            self.recent.pop_front();
        }
        self.recent.push_back((Instant::now(), is_outage));
    }

    fn is_failure_rate_exceeded(&self) -> bool {
        let recent = self.recent.iter();
        let failed = recent.filter(|(_, is_outage)| *is_outage).count();
        let is_recent = |(ended_at, _): &(Instant, bool)| ended_at.elapsed() <= WINDOW_DURATION;
        self.recent.len() >= WINDOW_WRITES
            && self.recent.front().is_some_and(is_recent)
            && failed * 2 >= WINDOW_WRITES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAIT: Duration = Duration::from_millis(10);

    fn fail(breaker: &CircuitBreaker) -> bool {
        breaker.record_failure(Instant::now(), WAIT, false)
    }

    #[tokio::test(start_paused = true)]
    async fn opens_after_consecutive_failures_and_closes_on_first_success() {
        let breaker = CircuitBreaker::new(Duration::from_hours(1));
        for _ in 1..CONSECUTIVE_FAILURES_MAX {
            assert!(!fail(&breaker));
        }
        assert_eq!(breaker.state(), BreakerState::Closed);
        assert!(breaker.admit().await.is_none());
        let mut max_pause = PAUSE_INITIAL;
        for _ in 0..8 {
            assert!(fail(&breaker));
            assert_eq!(breaker.state(), BreakerState::Open);
            let start = Instant::now();
            let probe = breaker.admit().await;
            assert!(probe.is_some());
            assert_eq!(breaker.state(), BreakerState::HalfOpen);
            let paused = start.elapsed();
            assert!(
                (max_pause / 2..=max_pause + Duration::from_millis(1)).contains(&paused),
                "{paused:?}"
            );
            max_pause = (max_pause * 2).min(PAUSE_MAX);
        }
        breaker.record_success(Instant::now());
        assert_eq!(breaker.state(), BreakerState::Closed);
        assert!(!fail(&breaker));
    }

    #[tokio::test(start_paused = true)]
    async fn opens_when_half_of_recent_writes_fail() {
        let breaker = CircuitBreaker::new(Duration::from_hours(1));
        let write = |n: usize, step: Duration| {
            if n.is_multiple_of(2) {
                breaker.record_success(Instant::now());
                return (false, step);
            }
            (fail(&breaker), step)
        };
        // These writes are too far apart: anything older than 30 s does not count.
        for n in 0..WINDOW_WRITES * 2 {
            let (is_paused, step) = write(n, Duration::from_secs(2));
            assert!(!is_paused);
            sleep(step).await;
        }
        sleep(WINDOW_DURATION).await;
        let opened = (0..WINDOW_WRITES)
            .map(|n| write(n, WAIT).0)
            .position(|open| open);
        assert_eq!(opened, Some(WINDOW_WRITES - 1));
    }

    #[tokio::test(start_paused = true)]
    async fn one_writer_probes_while_others_wait() {
        let breaker = CircuitBreaker::new(Duration::from_hours(1));
        let started = Instant::now();
        for _ in 0..CONSECUTIVE_FAILURES_MAX {
            fail(&breaker);
        }
        let probe = breaker.admit().await;
        assert!(probe.is_some());
        let other = breaker.admit();
        let mut other = pin!(other);
        let waited = tokio::time::timeout(Duration::from_mins(10), &mut other).await;
        assert!(waited.is_err());
        // A response to a write from before the outage does not close the breaker.
        breaker.record_success(started - WAIT);
        assert_eq!(breaker.state(), BreakerState::HalfOpen);
        breaker.record_success(Instant::now());
        drop(probe);
        assert!(other.await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_probe_passes_to_another_writer() {
        let breaker = CircuitBreaker::new(Duration::ZERO);
        for _ in 0..CONSECUTIVE_FAILURES_MAX {
            fail(&breaker);
        }
        drop(breaker.admit().await);
        assert!(breaker.admit().await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn honors_retry_after() {
        let breaker = CircuitBreaker::new(Duration::from_secs(5));
        for _ in 0..CONSECUTIVE_FAILURES_MAX {
            breaker.record_failure(Instant::now(), Duration::from_mins(5), false);
        }
        let start = Instant::now();
        drop(breaker.admit().await);
        assert!(start.elapsed() >= Duration::from_mins(5));
    }
}
