//! Adaptive batch sizing: shrinks batches when a sink responds slowly, and grows them when it
//! recovers.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// Target upper bound on write latency. Most sinks time out after 10 to 30 s, and part of the batch
/// is then written twice. This is far above the normal latency of a full batch, so a healthy sink
/// always gets full batches.
const TARGET_LATENCY: Duration = Duration::from_secs(5);

/// After an outage, the batch size is capped at the maximum divided by this, so that a recovering
/// sink is not flooded.
const OUTAGE_DIVISOR: usize = 10;

/// A sink's batch size, between one message and the configured maximum.
#[derive(Debug)]
pub(super) struct AdaptiveBatchSize {
    max: usize,
    state: Mutex<BatchSizeState>,
}

#[derive(Debug)]
struct BatchSizeState {
    current: usize,
    target: Duration,
    /// Size and latency of the last slow batch, kept until the next write shows whether a smaller
    /// batch is faster.
    last_slow_batch: Option<(usize, Duration)>,
}

impl AdaptiveBatchSize {
    /// Starts at the maximum. Batches shrink only in response to observed problems.
    pub(super) fn new(max: usize) -> Self {
        let max = max.max(1);
        Self {
            max,
            state: Mutex::new(BatchSizeState {
                current: max,
                target: TARGET_LATENCY,
                last_slow_batch: None,
            }),
        }
    }

    pub(super) fn current(&self) -> usize {
        self.lock().current
    }

    /// Records the latency of a batch.
    pub(super) fn record_latency(&self, messages: usize, elapsed: Duration) {
        let mut state = self.lock();
        if let Some((slow_messages, slow_latency)) = state.last_slow_batch.take()
            && messages <= slow_messages
            && elapsed > slow_latency.mul_f64(0.75)
        {
            // Latency does not depend on the size, so smaller batches would only incur it more
            // often.
            state.current = slow_messages.max(state.current);
            state.target = slow_latency * 2;
            return;
        }
        if elapsed < TARGET_LATENCY / 2 {
            state.target = TARGET_LATENCY;
        }
        if elapsed > state.target {
            state.last_slow_batch = (messages > 1).then_some((messages, elapsed));
            state.halve(messages);
        } else if messages >= state.current && elapsed < state.target / 2 {
            state.current = (state.current + state.current.div_ceil(10)).min(self.max);
        }
    }

    /// Records that the sink rejected a whole batch.
    pub(super) fn record_rejection(&self, messages: usize) {
        self.lock().halve(messages);
    }

    /// Records that the sink is unreachable.
    pub(super) fn record_outage(&self) {
        let mut state = self.lock();
        state.current = state.current.min(self.max.div_ceil(OUTAGE_DIVISOR));
        state.last_slow_batch = None;
    }

    fn lock(&self) -> MutexGuard<'_, BatchSizeState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl BatchSizeState {
    fn halve(&mut self, messages: usize) {
        // The batch may have been below the limit, so halve its actual size.
        self.current = (self.current.min(messages) / 2).max(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAST: Duration = Duration::from_millis(20);

    #[test]
    fn fast_sink_always_gets_full_batches() {
        let size = AdaptiveBatchSize::new(500);
        for messages in [500, 3, 500] {
            assert_eq!(size.current(), 500);
            size.record_latency(messages, FAST);
        }
        assert_eq!(size.current(), 500);
    }

    #[test]
    fn batches_shrink_when_slow_and_grow_back() {
        let size = AdaptiveBatchSize::new(500);
        let per_message = Duration::from_millis(40);
        let mut sizes = Vec::new();
        for _ in 0..4 {
            let messages = size.current();
            size.record_latency(messages, per_message * messages as u32);
            sizes.push(size.current());
        }
        assert_eq!(sizes, [250, 125, 125, 125]);
        // A partial batch says nothing about larger ones.
        size.record_latency(10, FAST);
        assert_eq!(size.current(), 125);
        size.record_latency(125, FAST);
        assert_eq!(size.current(), 138);
        for _ in 0..20 {
            size.record_latency(size.current(), FAST);
        }
        assert_eq!(size.current(), 500);
    }

    #[test]
    fn sink_with_constant_latency_keeps_full_batches() {
        let size = AdaptiveBatchSize::new(500);
        let latency = Duration::from_secs(8);
        let mut sizes = Vec::new();
        for _ in 0..5 {
            size.record_latency(size.current(), latency);
            sizes.push(size.current());
        }
        assert_eq!(sizes, [250, 500, 500, 500, 500]);
    }

    #[test]
    fn rejection_halves_size_and_outage_caps_it_at_a_tenth() {
        let size = AdaptiveBatchSize::new(500);
        size.record_rejection(500);
        assert_eq!(size.current(), 250);
        size.record_outage();
        assert_eq!(size.current(), 50);
        size.record_rejection(1);
        assert_eq!(size.current(), 1);
        size.record_outage();
        size.record_latency(1, FAST);
        assert_eq!(size.current(), 2);
    }
}
