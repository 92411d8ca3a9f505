//! How far a workflow is behind, what takes the time, and whether it is catching up.

use std::{collections::VecDeque, time::Duration};

pub use hermod_model::operations::{Bottleneck, BottleneckKind, WorkflowLag};
use tokio::time::Instant;

/// How far back the trend of a backlog looks.
const TREND_WINDOW: Duration = Duration::from_secs(20);

/// A shorter trend is noise.
const TREND_SPAN_MIN: Duration = Duration::from_secs(3);

/// A sink is catching up if it gains at least one message on its source for this many that it settles.
const SETTLED_PER_GAIN_MAX: u64 = 20;

/// How old the latest message was when the source produced it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceDelay {
    pub(crate) read_ms: i64,
    pub(crate) delay_ms: u64,
    /// Whether it is measured from a commit. Other event times may be old although nothing waits.
    pub(crate) is_from_commit: bool,
}

/// A sink's backlog right after each recent advance. In between, it only grows.
#[derive(Default)]
pub(crate) struct BacklogTrend(VecDeque<BacklogSample>);

#[derive(Clone, Copy)]
pub(crate) struct BacklogSample {
    pub(crate) at: Instant,
    pub(crate) backlog: u64,
    /// How many messages the sink is done with.
    pub(crate) settled: u64,
}

impl BacklogTrend {
    /// Adds a sample, and returns the time until the backlog is gone if it is shrinking.
    pub(crate) fn update(&mut self, now: BacklogSample) -> Option<Duration> {
        if self.0.back().is_none_or(|last| last.settled < now.settled) {
            self.0.push_back(now);
        }
        while self.0.len() > 2 && now.at - self.0[1].at > TREND_WINDOW {
            self.0.pop_front();
        }

        // A burst has ended when its backlog peaks, so the trend starts there.
        let (start, peak) = self
            .0
            .iter()
            .enumerate()
            .max_by_key(|(_, sample)| sample.backlog)?;
        let last = self.0.back()?;
        let span = last.at - peak.at;
        let advances = (self.0.len() - 1 - start).max(1) as u32;
        let gain = peak.backlog - last.backlog;

        let has_stalled = now.at - last.at > TREND_SPAN_MIN.max(2 * span / advances);
        let is_gaining = gain > 1
            && gain * SETTLED_PER_GAIN_MAX >= last.settled - peak.settled
            && now.backlog < peak.backlog;
        (span >= TREND_SPAN_MIN && is_gaining && !has_stalled)
            .then(|| span.mul_f64(last.backlog as f64 / gain as f64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the estimate of each second, with a backlog of 1,000 and five arrivals a second.
    fn estimates(settled_by: impl Fn(u64) -> u64) -> Vec<Option<u64>> {
        let start = Instant::now();
        let mut trend = BacklogTrend::default();
        (0..=60)
            .map(|second| {
                let settled = settled_by(second);
                let sample = BacklogSample {
                    at: start + Duration::from_secs(second),
                    backlog: 1000 + 5 * second - settled,
                    settled,
                };
                trend
                    .update(sample)
                    .map(|left| left.as_secs_f64().round() as u64)
            })
            .collect()
    }

    #[test]
    fn sink_that_is_no_faster_than_its_source_never_catches_up() {
        assert_eq!(estimates(|second| second * 41 / 10), [None; 61]);
        assert_eq!(estimates(|second| second * 5), [None; 61]);
        assert_eq!(estimates(|second| second / 10 * 45), [None; 61]);
    }

    #[test]
    fn estimate_follows_from_the_net_rate() {
        assert_eq!(estimates(|second| second * 15)[60], Some(40));
        assert_eq!(estimates(|second| second / 10 * 150)[60], Some(40));
    }

    #[test]
    fn sink_that_has_stopped_is_not_catching_up() {
        assert_eq!(estimates(|second| second.min(55) * 15)[60], None);
    }
}
