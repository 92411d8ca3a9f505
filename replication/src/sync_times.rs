//! Measures how long a replica's disk takes to make entries durable.

use std::{collections::VecDeque, sync::Mutex, time::Duration};

use crate::sync::lock;

/// Number of consecutive syncs that must be slow, so that a single stall does not count.
const SAMPLES: usize = 5;

/// How long a measurement says something about the disk.
const MAX_AGE: Duration = Duration::from_mins(1);

/// The durations of the latest syncs.
pub(crate) struct SyncTimes {
    clock: fn() -> Duration,
    /// The start and end of each sync, oldest first.
    samples: Mutex<VecDeque<(Duration, Duration)>>,
}

impl SyncTimes {
    pub(crate) fn new(clock: fn() -> Duration) -> Self {
        Self {
            clock,
            samples: Mutex::default(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        (self.clock)()
    }

    /// Records a sync that has just ended.
    pub(crate) fn record(&self, started_at: Duration) {
        let mut samples = lock(&self.samples);
        if samples.len() == SAMPLES {
            samples.pop_front();
        }
        samples.push_back((started_at, self.now()));
    }

    /// Returns the time that each of the latest syncs took at least, or zero if that is not known.
    pub(crate) fn sustained(&self) -> Duration {
        let samples = lock(&self.samples);
        let is_recent = |(_, end): &(_, Duration)| self.now().saturating_sub(*end) <= MAX_AGE;
        if samples.len() < SAMPLES || !samples.front().is_some_and(is_recent) {
            return Duration::ZERO;
        }
        let times = samples
            .iter()
            .map(|(start, end)| end.saturating_sub(*start));
        times.min().unwrap_or_default()
    }
}

/// Returns whether one disk is so much slower than another that its replica should not lead.
pub(crate) fn is_much_slower(sync_time: Duration, other: Duration) -> bool {
    sync_time > Duration::from_millis(200) + 4 * other
}
