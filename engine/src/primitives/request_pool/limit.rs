//! The number of requests that may be in flight.
//!
//! Like a TCP congestion window, it doubles with each round trip until the destination shows strain,
//! and grows slowly from then on.

use std::time::Duration;

use tokio::time::Instant;

use super::PoolOptions;

/// Few enough for a small service, and four round trips away from the maximum.
const INITIAL: usize = 16;

/// The fewest responses from which a round's latency is taken.
const ROUND_MIN: usize = 4;

/// Latency has risen if it exceeds twice the baseline by this much. Less is scheduling noise.
const LATENCY_NOISE: Duration = Duration::from_millis(50);

/// Exceeding a quota costs a whole pause, so this many steps after one are far apart.
const HELD_STEPS: u32 = 3;
const HELD_STEP_INTERVAL: Duration = Duration::from_millis(1500);

#[derive(Debug)]
pub(super) struct ConcurrencyLimit {
    current: usize,
    max: usize,
    is_adaptive: bool,
    /// Below this, each success adds a slot.
    doubling_until: usize,
    shrunk_at: Instant,
    /// The latencies of this round, and the most requests that were in flight during it.
    round: Vec<Duration>,
    peak_load: usize,
    /// The lowest median latency of a round.
    baseline: Duration,
    /// The limit and the median latency when latency began to rise.
    congestion: Option<(usize, Duration)>,
    held_steps: u32,
    next_step_at: Instant,
}

impl ConcurrencyLimit {
    pub(super) fn new(options: &PoolOptions, now: Instant) -> Self {
        let max = options.requests_max.max(1);
        Self {
            current: INITIAL.min(max),
            max,
            is_adaptive: options.is_adaptive,
            doubling_until: max,
            shrunk_at: now,
            round: Vec::new(),
            peak_load: 0,
            baseline: Duration::MAX,
            congestion: None,
            held_steps: 0,
            next_step_at: now,
        }
    }

    pub(super) fn current(&self) -> usize {
        if self.is_adaptive {
            self.current
        } else {
            self.max
        }
    }

    /// Starts over after an outage, so that the destination is neither flooded nor underused.
    pub(super) fn restart(&mut self, now: Instant) {
        self.current = self.current.min(INITIAL);
        self.doubling_until = self.max;
        self.shrunk_at = now;
        self.round.clear();
    }

    pub(super) fn record_load(&mut self, in_flight: usize) {
        self.peak_load = self.peak_load.max(in_flight);
    }

    pub(super) fn record_latency(&mut self, started: Instant, now: Instant) {
        if started < self.shrunk_at {
            return;
        }

        // A limit that is not used has not been shown to be safe.
        let is_used = self.peak_load * 2 >= self.current;
        let round_len = if self.current < self.doubling_until {
            self.current += usize::from(is_used);
            self.current / 2
        } else {
            self.current
        };

        self.round.push(now - started);
        if self.round.len() >= round_len.max(ROUND_MIN) {
            self.end_round(is_used, now);
        }
    }

    /// Lowers the limit, unless it was already lowered while this request was in flight.
    pub(super) fn shrink(&mut self, started: Instant, now: Instant) {
        if started >= self.shrunk_at {
            self.current = (self.current * 7 / 10).max(1);
            self.doubling_until = 0;
            self.shrunk_at = now;
            self.round.clear();
        }
    }

    /// Slows the growth that follows a pause.
    pub(super) fn hold(&mut self, pause_end: Instant) {
        self.held_steps = HELD_STEPS;
        self.next_step_at = pause_end + HELD_STEP_INTERVAL;
    }

    fn end_round(&mut self, is_used: bool, now: Instant) {
        self.round.sort_unstable();
        let median = self.round[self.round.len() / 2];
        self.round.clear();
        self.peak_load /= 2;
        self.baseline = self.baseline.min(median);

        if median > self.baseline * 2 + LATENCY_NOISE {
            self.relieve(median, now);
            return;
        }

        self.congestion = None;
        if is_used && now >= self.next_step_at {
            self.current = (self.current + self.current.div_ceil(16)).min(self.max);
            self.held_steps = self.held_steps.saturating_sub(1);
            if self.held_steps > 0 {
                self.next_step_at = now + HELD_STEP_INTERVAL;
            }
        }
    }

    /// Shrinks for as long as that lowers the latency.
    fn relieve(&mut self, median: Duration, now: Instant) {
        let (limit, latency) = *self.congestion.get_or_insert((self.current, median));
        let is_in_vain = self.current * 3 <= limit && median > latency.mul_f64(0.8);
        if is_in_vain || self.current == 1 {
            // I14: the destination has become slower for another reason than this load.
            self.baseline = median;
            self.doubling_until = self.max;
            self.congestion = None;
        } else {
            self.shrink(now, now);
        }
    }
}
