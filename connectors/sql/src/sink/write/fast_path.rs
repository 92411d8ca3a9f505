//! Backoff for a fast path that may fail.

/// Maximum number of batches for which the fast path is skipped after a failure.
const SKIP_MAX: u32 = 255;

/// Decides when to try the fast path. Each failure doubles the number of batches that skip it.
#[derive(Debug, Default)]
pub(crate) struct FastPathBackoff {
    skip: u32,
    remaining: u32,
}

impl FastPathBackoff {
    /// Returns whether to try the fast path this time.
    pub(crate) fn should_try(&mut self) -> bool {
        let is_ready = self.remaining == 0;
        self.remaining = self.remaining.saturating_sub(1);
        is_ready
    }

    /// Records that the fast path failed, so that it is skipped for a while.
    pub(crate) fn record_failure(&mut self) {
        self.skip = (2 * self.skip + 1).min(SKIP_MAX);
        self.remaining = self.skip;
    }

    /// Records that the fast path succeeded.
    pub(crate) fn record_success(&mut self) {
        self.skip = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_path_backs_off_exponentially() {
        let mut backoff = FastPathBackoff::default();
        let mut tries = Vec::new();
        for batch in 0..40 {
            if backoff.should_try() {
                tries.push(batch);
                backoff.record_failure();
            }
        }
        assert_eq!(tries, [0, 2, 6, 14, 30]);
        backoff.record_success();
        backoff.remaining = 0;
        assert!(backoff.should_try() && backoff.should_try());
    }
}
