//! Divides the shutdown time budget between phases. The process supervisor kills the node when the
//! budget runs out.

use std::time::Duration;

use tokio::time::Instant;

/// Maximum share of the budget reserved for closing the server, the store and the log.
const RESERVE_MAX: Duration = Duration::from_secs(3);

/// Minimum time for each of those steps, even past the deadline. They normally take a few
/// milliseconds.
const STEP_TIME_MIN: Duration = Duration::from_millis(500);

fn reserve(budget: Duration) -> Duration {
    (budget / 10).min(RESERVE_MAX)
}

/// Returns the part of the budget available to sinks.
pub fn delivery_time(budget: Duration) -> Duration {
    budget.saturating_sub(reserve(budget))
}

/// The deadlines of a shutdown in progress.
pub struct ShutdownDeadline {
    deadline: Instant,
    /// When the worker must have finished, including its final writes to the store.
    worker_deadline: Instant,
}

impl ShutdownDeadline {
    /// Starts the shutdown clock.
    pub fn start(budget: Duration) -> Self {
        let deadline = Instant::now() + budget;
        Self {
            deadline,
            worker_deadline: deadline - reserve(budget) / 2,
        }
    }

    /// Waits until the worker's deadline.
    pub async fn worker_deadline(&self) {
        tokio::time::sleep_until(self.worker_deadline).await;
    }

    /// Returns the time available to a step, given its normal timeout.
    pub fn remaining(&self, timeout: Duration) -> Duration {
        let remaining = self.deadline.saturating_duration_since(Instant::now());
        remaining.min(timeout).max(STEP_TIME_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserves_time_for_steps_after_delivery() {
        let for_delivery = |seconds| delivery_time(Duration::from_secs(seconds));
        assert_eq!(for_delivery(30), Duration::from_secs(27));
        assert_eq!(for_delivery(600), Duration::from_secs(597));
        assert_eq!(for_delivery(5), Duration::from_millis(4500));
        assert_eq!(for_delivery(0), Duration::ZERO);
    }

    #[test]
    fn late_step_gets_minimum_time() {
        let deadline = ShutdownDeadline::start(Duration::ZERO);
        assert_eq!(deadline.remaining(Duration::from_secs(7)), STEP_TIME_MIN);
        let deadline = ShutdownDeadline::start(Duration::from_mins(1));
        assert_eq!(
            deadline.remaining(Duration::from_secs(7)),
            Duration::from_secs(7)
        );
    }
}
