//! Bounds how long ago a message was committed, which may be long after it has arrived.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

/// I9: how many samples cover the period of interest.
const SAMPLES: u32 = 256;

pub(super) struct CommitTimes {
    /// Offsets in ascending order, each with a time at which nothing later was committed.
    samples: VecDeque<(Option<u64>, Instant)>,
    resolution: Duration,
    /// The latest offset, and when it was first seen.
    latest: Option<(u64, Instant)>,
}

impl CommitTimes {
    pub(super) fn new(period_ms: u64) -> Self {
        Self {
            samples: VecDeque::new(),
            resolution: Duration::from_millis(period_ms) / SAMPLES,
            latest: None,
        }
    }

    pub(super) fn note(&mut self, confirmed: Option<u64>) {
        let now = Instant::now();
        if confirmed != self.latest.map(|(offset, _)| offset) {
            self.latest = confirmed.map(|offset| (offset, now));
        }

        match self.samples.back_mut() {
            Some((offset, at)) if *offset == confirmed => *at = now,
            Some((_, at)) if now < *at + self.resolution => {}
            _ => self.samples.push_back((confirmed, now)),
        }
        if self.samples.len() > SAMPLES as usize + 1 {
            self.samples.pop_front();
        }
    }

    /// Returns when the latest commit was seen.
    pub(super) fn latest(&self) -> Option<Instant> {
        self.latest.map(|(_, at)| at)
    }

    /// Returns the longest time that can have passed since a message was committed.
    pub(super) fn age_ms_max(&self, seq: u64) -> u64 {
        let before = self.samples.iter().rfind(|(offset, _)| *offset < Some(seq));
        before.map_or(u64::MAX, |(_, at)| at.elapsed().as_millis() as u64)
    }

    pub(super) fn forget_after(&mut self, found: Option<u64>) {
        self.samples.retain(|(offset, _)| *offset <= found);
    }
}
