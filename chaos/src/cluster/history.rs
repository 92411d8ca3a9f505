//! A shared clock for the run, and tracking of recovery times.

use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

/// Microseconds since the start of the run.
pub(super) type Micros = u64;

/// Monotonic clock of a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunClock(Instant);

impl RunClock {
    pub(super) fn start() -> Self {
        Self(Instant::now())
    }

    pub(super) fn now(self) -> Micros {
        self.0.elapsed().as_micros() as Micros
    }

    pub(super) fn since(self, time: Micros) -> Duration {
        Duration::from_micros(self.now().saturating_sub(time))
    }
}

/// Tracks successful requests after a fault: the first one that started after it, and the longest
/// gap without a success.
#[derive(Debug, Default)]
pub(super) struct RecoveryTracker(Mutex<RecoveryState>);

#[derive(Clone, Copy, Debug, Default)]
struct RecoveryState {
    armed_at: Micros,
    first_success: Option<Micros>,
    last_success: Micros,
    longest_gap: Micros,
}

impl RecoveryTracker {
    /// Resets the tracker. Only requests that start at or after the given time count as the first
    /// success.
    pub(super) fn arm(&self, armed_at: Micros) {
        *self.lock() = RecoveryState {
            armed_at,
            last_success: armed_at,
            ..RecoveryState::default()
        };
    }

    /// Like [`Self::arm`], but keeps measuring the longest gap.
    pub(super) fn expect_success_after(&self, armed_at: Micros) {
        let mut state = self.lock();
        state.armed_at = armed_at;
        state.first_success = None;
    }

    /// Records a successful request.
    pub(super) fn record_success(&self, started: Micros, ended: Micros) {
        let mut state = self.lock();
        state.longest_gap = state
            .longest_gap
            .max(ended.saturating_sub(state.last_success));
        state.last_success = state.last_success.max(ended);
        if started >= state.armed_at
            && state
                .first_success
                .is_none_or(|first_success| ended < first_success)
        {
            state.first_success = Some(ended);
        }
    }

    /// Returns the time from arming the tracker to the end of the first success.
    pub(super) fn recovery_time(&self) -> Option<Duration> {
        let state = *self.lock();
        let first_success = state.first_success?;
        Some(Duration::from_micros(
            first_success.saturating_sub(state.armed_at),
        ))
    }

    /// Returns the longest gap between successes from arming the tracker until `now`.
    pub(super) fn longest_gap(&self, now: Micros) -> Duration {
        let state = *self.lock();
        Duration::from_micros(
            state
                .longest_gap
                .max(now.saturating_sub(state.last_success)),
        )
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, RecoveryState> {
        // The state holds plain numbers, which stay valid if a sender panics.
        self.0
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_time_is_earliest_end_of_requests_started_after_arming() {
        let tracker = RecoveryTracker::default();
        tracker.arm(100);
        tracker.record_success(90, 120);
        assert_eq!(tracker.recovery_time(), None);
        tracker.record_success(101, 400);
        tracker.record_success(150, 300);
        assert_eq!(tracker.recovery_time(), Some(Duration::from_micros(200)));
        tracker.arm(500);
        assert_eq!(tracker.recovery_time(), None);
    }

    #[test]
    fn longest_gap_includes_inner_and_trailing_gaps() {
        let tracker = RecoveryTracker::default();
        tracker.arm(100);
        tracker.record_success(100, 110);
        tracker.expect_success_after(150);
        tracker.record_success(110, 200);
        tracker.record_success(190, 195);
        tracker.record_success(195, 210);
        assert_eq!(tracker.longest_gap(220), Duration::from_micros(90));
        assert_eq!(tracker.longest_gap(400), Duration::from_micros(190));
    }
}
