//! Coarse, human-readable durations that stay stable between status updates.

use std::{fmt, time::Duration};

/// A human-readable duration with at most minute precision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CoarseDuration(pub Duration);

impl CoarseDuration {
    /// Returns the time between two readings of the store's clock.
    pub(crate) fn between(from_ms: u64, until_ms: u64) -> Self {
        Self(Duration::from_millis(until_ms.saturating_sub(from_ms)))
    }
}

impl fmt::Display for CoarseDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let minutes = self.0.as_secs() / 60;
        match (minutes / (60 * 24), minutes / 60, minutes) {
            (0, 0, 0) => f.write_str("less than a minute"),
            (0, 0, 1) => f.write_str("a minute"),
            (0, 0, minutes) => write!(f, "{minutes} minutes"),
            (0, 1, _) => f.write_str("an hour"),
            (0, hours, _) => write!(f, "{hours} hours"),
            (1, ..) => f.write_str("a day"),
            (days, ..) => write!(f, "{days} days"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_in_largest_whole_unit() {
        let formatted = |seconds| CoarseDuration(Duration::from_secs(seconds)).to_string();
        assert_eq!(formatted(59), "less than a minute");
        assert_eq!(formatted(119), "a minute");
        assert_eq!(formatted(3_599), "59 minutes");
        assert_eq!(formatted(7_199), "an hour");
        assert_eq!(formatted(86_399), "23 hours");
        assert_eq!(formatted(172_800), "2 days");
    }
}
