//! Rate limiting for sinks.

use std::time::Duration;

use prometheus::Counter;
use tokio::time::{Instant, sleep_until};

use crate::primitives::mutex::Mutex;

/// Limits the number of messages per second written to a sink.
pub(super) struct SinkRateLimiter {
    per_message: Duration,
    /// Earliest time for the next batch.
    next: Mutex<Instant>,
    wait_seconds: Counter,
}

impl SinkRateLimiter {
    /// Creates a limiter that allows `per_second` messages per second.
    pub(super) fn new(per_second: u64, wait_seconds: Counter) -> Self {
        Self {
            per_message: Duration::from_secs(1)
                / u32::try_from(per_second.max(1)).unwrap_or(u32::MAX),
            next: Mutex::new(Instant::now()),
            wait_seconds,
        }
    }

    /// Waits until `messages` messages may be written. Unused capacity does not accumulate.
    pub(super) async fn wait(&self, messages: usize) {
        let now = Instant::now();
        let start_at = {
            let mut next = self.next.lock();
            let start_at = (*next).max(now);
            *next = start_at + self.per_message * u32::try_from(messages).unwrap_or(u32::MAX);
            start_at
        };
        if start_at > now {
            self.wait_seconds.inc_by((start_at - now).as_secs_f64());
            sleep_until(start_at).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn limits_rate_without_accumulating_bursts() {
        let wait_seconds = Counter::new("waited", "waited").unwrap();
        let limiter = SinkRateLimiter::new(100, wait_seconds.clone());
        let start = Instant::now();
        for _ in 0..5 {
            limiter.wait(50).await;
        }
        assert_eq!(start.elapsed().as_millis(), 2000);
        assert!((1.9..2.1).contains(&wait_seconds.get()));
        tokio::time::sleep(Duration::from_mins(1)).await;
        let start = Instant::now();
        limiter.wait(100).await;
        limiter.wait(1).await;
        assert_eq!(start.elapsed().as_millis(), 1000);
    }
}
