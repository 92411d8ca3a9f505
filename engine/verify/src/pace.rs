//! Keeps statements short, and limits the number of rows per second (I11).

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The intended duration of one range, on both sides together.
const RANGE_DURATION: Duration = Duration::from_millis(500);

/// Row sizes are unknown at first, so ranges start small.
const ROWS_INITIAL: usize = 250;
const ROWS_MIN: usize = 10;

/// Maximum size of the keys of one range that are held in memory (I9).
const KEY_BYTES_MAX: usize = 8 << 20;

/// Adapts the number of rows in a key range to how long ranges take.
#[derive(Clone, Debug)]
pub(crate) struct Pace {
    rows: usize,
    rows_max: usize,
    rows_per_second: Option<u64>,
}

impl Pace {
    pub(crate) fn new(rows_max: usize, rows_per_second: Option<u64>) -> Self {
        let rows_per_second = rows_per_second.map(|rate| rate.max(1));
        let limit = rows_per_second.map_or(usize::MAX, |rate| rate.div_ceil(2) as usize);
        let rows_max = rows_max.min(limit);
        Self {
            rows: ROWS_INITIAL.min(rows_max),
            rows_max,
            rows_per_second,
        }
    }

    /// Returns the number of rows for the next range.
    pub(crate) fn rows(&self) -> usize {
        self.rows
    }

    /// Records a range of `rows` rows, and waits for as long as the rate limit requires.
    pub(crate) async fn finish_range(&mut self, started: Instant, rows: usize) {
        let elapsed = started.elapsed();
        if elapsed > RANGE_DURATION * 2 {
            self.rows = (self.rows / 2).max(ROWS_MIN);
        } else if elapsed < RANGE_DURATION / 2 && rows >= self.rows {
            self.rows *= 2;
        }
        self.rows = self.rows.min(self.rows_max);
        if let Some(rate) = self.rows_per_second {
            sleep_until(started + Duration::from_secs_f64(rows as f64 / rate as f64)).await;
        }
    }

    /// Limits the next range, given that the keys of `rows` rows took `bytes` bytes.
    pub(crate) fn limit_key_bytes(&mut self, rows: usize, bytes: usize) {
        let fitting = KEY_BYTES_MAX / (bytes / rows.max(1)).max(1);
        self.rows = self.rows.min(fitting.max(1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn i11_rate_limit_holds_and_slow_ranges_shrink() {
        let (mut pace, began) = (Pace::new(50_000, Some(2_000)), Instant::now());
        let mut rows = 0;
        while rows < 20_000 {
            let range = pace.rows();
            pace.finish_range(Instant::now(), range).await;
            rows += range;
        }
        assert!(began.elapsed() >= Duration::from_secs(10));
        assert_eq!(pace.rows(), 1_000);

        let started = Instant::now();
        tokio::time::sleep(Duration::from_secs(3)).await;
        pace.finish_range(started, 1_000).await;
        assert_eq!(pace.rows(), 500);
    }
}
