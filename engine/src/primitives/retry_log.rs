//! Keeps a retry loop from logging the same error on every attempt.

use std::time::Duration;

use tokio::time::Instant;

use super::mutex::Mutex;

/// Interval at which an unchanged error is logged again.
const REPEAT_INTERVAL: Duration = Duration::from_mins(5);

/// Decides which failed attempts are logged: the first, each one whose error differs from the
/// previous one, and one per [`REPEAT_INTERVAL`].
#[derive(Debug, Default)]
pub(crate) struct RetryLog(Mutex<Option<FailureStreak>>);

/// Consecutive failed attempts.
#[derive(Debug)]
struct FailureStreak {
    attempts: u64,
    logged_error: String,
    logged_at: Instant,
}

impl RetryLog {
    /// Records a failed attempt. If it should be logged, returns the number of attempts that have
    /// failed since the last success.
    pub(crate) fn record(&self, error: &str) -> Option<u64> {
        let mut streak = self.0.lock();
        let mut attempts = 1;
        if let Some(streak) = &mut *streak {
            streak.attempts += 1;
            if streak.logged_error == error && streak.logged_at.elapsed() < REPEAT_INTERVAL {
                return None;
            }
            attempts = streak.attempts;
        }
        *streak = Some(FailureStreak {
            attempts,
            logged_error: error.to_owned(),
            logged_at: Instant::now(),
        });
        Some(attempts)
    }

    /// Records a success, so that the next failure is logged.
    pub(crate) fn reset(&self) {
        *self.0.lock() = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn logs_once_then_on_change_or_periodically_with_a_count() {
        let log = RetryLog::default();
        let logged = ["a", "a", "a", "b", "b"].map(|error| log.record(error));
        assert_eq!(logged, [Some(1), None, None, Some(4), None]);
        tokio::time::advance(REPEAT_INTERVAL).await;
        assert_eq!((log.record("b"), log.record("b")), (Some(6), None));
        log.reset();
        assert_eq!(log.record("b"), Some(1));
    }
}
