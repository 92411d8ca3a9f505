//! Tracks the combined progress of a sink's lanes.

use std::{
    collections::VecDeque,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::{Position, SinkRecord};
use tokio::sync::Notify;

use crate::{
    buffer::progress::{DeliveryProgress, ProgressMark},
    plan::BatchPlan,
    storage::source_position,
};

/// Maximum lead of the fastest lane over the slowest (I9). A stalled lane blocks the others only
/// beyond this, and up to this many messages are rewritten after a crash.
const AHEAD_MAX: u64 = 16_384;

/// Maximum bytes queued across all lanes (I9).
const BYTES_MAX: usize = 16 << 20;

/// The limits are raised for large batches, so that this many can be in flight.
const BATCHES_IN_FLIGHT: usize = 4;

/// Advances a sink's cursor to the end of the contiguous prefix that all lanes have completed (I3).
pub(super) struct LaneProgress {
    sink: usize,
    progress: Arc<DeliveryProgress>,
    ahead_max: u64,
    bytes_max: usize,
    state: Mutex<LaneProgressState>,
    moved: Notify,
}

struct LaneProgressState {
    /// Sequence numbers and sizes of unfinished messages, in order, per lane.
    in_flight: Vec<VecDeque<(u64, usize)>>,
    bytes: usize,
    /// Source positions, each with the sequence number that follows its message.
    positions: VecDeque<(u64, Position)>,
    /// All lower sequence numbers have been dispatched.
    end: u64,
    /// The cursor.
    next: u64,
}

impl LaneProgress {
    pub(super) fn new(
        sink: usize,
        progress: Arc<DeliveryProgress>,
        lanes: usize,
        cursor: u64,
        batch: &BatchPlan,
    ) -> Self {
        Self {
            sink,
            progress,
            ahead_max: AHEAD_MAX.max(batch.messages.saturating_mul(BATCHES_IN_FLIGHT) as u64),
            bytes_max: BYTES_MAX.max(batch.bytes.saturating_mul(BATCHES_IN_FLIGHT)),
            state: Mutex::new(LaneProgressState {
                in_flight: vec![VecDeque::new(); lanes],
                bytes: 0,
                positions: VecDeque::new(),
                end: cursor,
                next: cursor,
            }),
            moved: Notify::new(),
        }
    }

    /// Registers records as in flight on a lane. Must be called in log order, before the lane
    /// receives them.
    pub(super) fn register(&self, lane: usize, records: &[SinkRecord]) {
        let mut state = self.lock();
        for record in records {
            let size = record.message.size();
            state.bytes += size;
            if let Some(queue) = state.in_flight.get_mut(lane) {
                queue.push_back((record.seq, size));
            }
        }
    }

    /// Records the source position that follows all messages below `next`.
    pub(super) fn record_position(&self, next: u64, position: Position) {
        self.lock().positions.push_back((next, position));
    }

    /// Records that everything below `end` has been dispatched or needs no write.
    pub(super) fn mark_dispatched(&self, end: u64) {
        let mut state = self.lock();
        state.end = end;
        self.advance_cursor(&mut state);
    }

    /// Records that a lane has finished its messages below `next`: each is confirmed or durably
    /// dead-lettered.
    pub(super) fn finish(&self, lane: usize, next: u64) {
        let mut state = self.lock();
        let mut freed = 0;
        if let Some(queue) = state.in_flight.get_mut(lane) {
            while let Some((_, size)) = queue.pop_front_if(|(seq, _)| *seq < next) {
                freed += size;
            }
        }
        state.bytes -= freed;
        self.advance_cursor(&mut state);
    }

    fn advance_cursor(&self, state: &mut LaneProgressState) {
        let heads = state.in_flight.iter().filter_map(|queue| queue.front());
        let next = heads.fold(state.end, |next, (seq, _)| next.min(*seq));
        if next > state.next {
            state.next = next;
            let mut position = None;
            while let Some((_, passed_position)) = state
                .positions
                .pop_front_if(|(next_seq, _)| *next_seq <= next)
            {
                source_position::merge(&mut position, &passed_position);
            }
            // I3: no lane has an unfinished message below this point.
            self.progress
                .advance(self.sink, ProgressMark { next, position });
        }
        self.moved.notify_waiters();
    }

    /// Waits until more messages may be dispatched.
    pub(super) async fn wait_for_capacity(&self) {
        self.wait_until(|state| {
            state.end - state.next < self.ahead_max && state.bytes < self.bytes_max
        })
        .await;
    }

    /// Waits until every lane has finished its messages.
    pub(super) async fn wait_until_idle(&self) {
        self.wait_until(|state| state.in_flight.iter().all(VecDeque::is_empty))
            .await;
    }

    async fn wait_until(&self, condition: impl Fn(&LaneProgressState) -> bool) {
        loop {
            let mut moved = pin!(self.moved.notified());
            moved.as_mut().enable();
            if condition(&self.lock()) {
                return;
            }
            moved.await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, LaneProgressState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{Message, TypedPosition};
    use serde::{Deserialize, Serialize};
    use tokio::time::{Duration, timeout};

    use super::*;

    #[derive(Serialize, Deserialize)]
    struct LaneTestOffset(u64);

    impl TypedPosition for LaneTestOffset {
        const VERSION: u16 = 1;
        fn covers(&self, other: &Self) -> bool {
            self.0 >= other.0
        }
    }

    fn new_tracker(lanes: usize) -> (Arc<DeliveryProgress>, LaneProgress) {
        let progress = Arc::new(DeliveryProgress::new(&[0], None));
        let batch = BatchPlan {
            messages: 100,
            bytes: 1 << 20,
            wait_ms: 0,
        };
        let tracker = LaneProgress::new(0, progress.clone(), lanes, 0, &batch);
        (progress, tracker)
    }

    fn records(seqs: &[u64]) -> Vec<SinkRecord> {
        let record = |seq: &u64| SinkRecord {
            seq: *seq,
            message: Message::new(seq.to_string(), "x"),
        };
        seqs.iter().map(record).collect()
    }

    #[test]
    fn i3_cursor_follows_contiguous_prefix_of_all_lanes() {
        let (progress, tracker) = new_tracker(3);
        tracker.register(0, &records(&[0, 3, 5]));
        tracker.register(1, &records(&[1, 2]));
        for next in [1, 3, 6] {
            tracker.record_position(next, Position::encode(1, &LaneTestOffset(next)));
        }
        // Sequence numbers 4, 6 and above were filtered out.
        tracker.mark_dispatched(9);
        tracker.finish(1, 3);
        assert_eq!(progress.low().next, 0);
        tracker.finish(0, 1);
        let low = progress.low();
        assert_eq!(low.next, 3);
        assert_eq!(low.position, Some(Position::encode(1, &LaneTestOffset(3))));
        tracker.finish(0, 4);
        assert_eq!(progress.low().next, 5);
        tracker.finish(0, 6);
        let low = progress.low();
        assert_eq!(low.next, 9);
        assert_eq!(low.position, Some(Position::encode(1, &LaneTestOffset(6))));
    }

    #[test]
    fn i3_records_of_one_message_are_passed_together() {
        let (progress, tracker) = new_tracker(2);
        tracker.register(0, &records(&[0, 1]));
        tracker.register(1, &records(&[1, 1]));
        tracker.mark_dispatched(2);
        tracker.finish(0, 2);
        assert_eq!(progress.low().next, 1);
        tracker.finish(1, 2);
        assert_eq!(progress.low().next, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn i9_lead_of_fastest_lane_is_bounded() {
        let (_, tracker) = new_tracker(2);
        tracker.register(0, &records(&[0]));
        tracker.mark_dispatched(AHEAD_MAX - 1);
        tracker.wait_for_capacity().await;
        tracker.mark_dispatched(AHEAD_MAX);
        let result = timeout(Duration::from_mins(1), tracker.wait_for_capacity()).await;
        assert!(result.is_err());
        tracker.finish(0, 1);
        tracker.wait_for_capacity().await;
        tracker.wait_until_idle().await;
    }
}
