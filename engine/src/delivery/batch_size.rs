//! Adaptive batch sizing: shrinks batches when a sink responds slowly, and grows them when it
//! recovers.

use std::time::Duration;

use crate::primitives::mutex::Mutex;

/// Target upper bound on write latency. Most sinks time out after 10 to 30 s, and part of the batch
/// is then written twice. This is far above the normal latency of a full batch, so a healthy sink
/// always gets full batches.
const TARGET_LATENCY: Duration = Duration::from_secs(5);

/// After an outage, the batch size is capped at the maximum divided by this, so that a recovering
/// sink is not flooded.
const OUTAGE_DIVISOR: usize = 10;

/// The largest factor by which one write raises the batch size.
const GROWTH_MAX: f64 = 4.0;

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
    /// Messages that must be written before the size grows again. While rejections are frequent,
    /// large batches would only be bisected.
    probation: usize,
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
                probation: 0,
            }),
        }
    }

    pub(super) fn current(&self) -> usize {
        self.state.lock().current
    }

    /// Records the latency of a batch.
    pub(super) fn record_latency(&self, messages: usize, elapsed: Duration) {
        let mut state = self.state.lock();
        if let Some((slow_messages, slow_latency)) = state.last_slow_batch.take()
            && messages <= slow_messages
            && elapsed > slow_latency.mul_f64(0.75)
        {
            // Latency does not depend on the size, so smaller batches would only incur it more
            // often.
            state.current = slow_messages.clamp(state.current, self.max);
            state.target = slow_latency * 2;
            return;
        }
        if elapsed < TARGET_LATENCY / 2 {
            state.target = TARGET_LATENCY;
        }
        if elapsed > state.target {
            state.last_slow_batch = Some((messages, elapsed));
            state.halve(messages);
        } else if state.probation > 0 {
            state.probation = state.probation.saturating_sub(messages);
        } else {
            state.grow(messages, elapsed, self.max);
        }
    }

    /// Records that the sink rejected a whole batch.
    pub(super) fn record_rejection(&self, messages: usize) {
        let mut state = self.state.lock();
        state.halve(messages);
        state.probation = 2 * messages;
    }

    /// Records that the sink is unreachable.
    pub(super) fn record_outage(&self) {
        let mut state = self.state.lock();
        state.current = state.current.min(self.max.div_ceil(OUTAGE_DIVISOR));
        state.last_slow_batch = None;
    }
}

impl BatchSizeState {
    /// I14: grows by the factor that the write stayed below the target latency.
    ///
    /// The batch need not be full, because transaction boundaries can prevent that forever. With a
    /// backlog, at least every second batch is half full.
    fn grow(&mut self, messages: usize, elapsed: Duration, max: usize) {
        let headroom = self
            .target
            .div_duration_f64(elapsed.max(Duration::from_micros(1)));
        if 2.0 * messages as f64 * headroom < self.current as f64 {
            return;
        }

        let grown = self.current.max(messages) as f64 * headroom.min(GROWTH_MAX);
        self.current = (grown.ceil() as usize).min(max);
    }

    fn halve(&mut self, messages: usize) {
        // The batch may have been below the limit, so halve its actual size.
        self.current = (self.current.min(messages) / 2).max(1);
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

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
        // One message that takes this long says nothing about larger batches.
        size.record_latency(1, Duration::from_secs(1));
        assert_eq!(size.current(), 125);
        size.record_latency(125, FAST);
        assert_eq!(size.current(), 500);
    }

    proptest! {
        #[test]
        fn i14_batches_recover_after_any_history(
            max in 1..=100_000_usize,
            history in vec((1..=200_000_usize, 0..60_000_u64, any::<bool>()), 0..30),
            transactions in vec(prop_oneof![1..10_usize, 1..200_000_usize], 1..5),
            latency_ms in 0..1250_u64,
        ) {
            let size = AdaptiveBatchSize::new(max);
            for (messages, elapsed_ms, is_outage) in history {
                size.record_latency(messages, Duration::from_millis(elapsed_ms));
                size.record_latency(messages % 5 + 1, Duration::from_millis(elapsed_ms / 2));
                if is_outage {
                    size.record_outage();
                }
            }

            // A batch holds whole transactions, and at least one.
            let mut backlog = transactions.iter().cycle().peekable();
            for _ in 0..max.ilog(4) + 3 {
                let limit = size.current();
                let mut messages = 0;
                while let Some(rows) = backlog.next_if(|rows| messages == 0 || messages + **rows <= limit) {
                    messages += rows;
                }
                size.record_latency(messages, Duration::from_millis(latency_ms));
            }
            prop_assert_eq!(size.current(), max);
        }
    }

    #[test]
    fn i14_batches_recover_when_every_write_takes_seconds() {
        for seconds in [3, 8] {
            let size = AdaptiveBatchSize::new(500);
            size.record_latency(1, Duration::from_mins(1));
            for _ in 0..12 {
                size.record_latency(size.current(), Duration::from_secs(seconds));
            }
            assert_eq!(size.current(), 500, "{seconds} s");
        }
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
        for expected in [1, 1, 4] {
            size.record_latency(1, FAST);
            assert_eq!(size.current(), expected);
        }
    }
}
