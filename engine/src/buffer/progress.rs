//! Tracks each sink's cursor and the low watermark of all sinks, on which every acknowledgment is
//! based.

mod successes;

use std::{
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::Position;
use prometheus::IntCounter;
use tokio::sync::{Notify, watch};

use super::{RingBuffer, outcomes::OutcomeLedger};
use crate::storage::{settled::SettledRanges, source_position};
use successes::SuccessCounter;

/// A point in the buffer. Everything below `next` is confirmed, dead-lettered or filtered out (I3).
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ProgressMark {
    pub(crate) next: u64,
    /// Source position that this mark covers, if known.
    pub(crate) position: Option<Position>,
}

impl ProgressMark {
    /// Advances to a later mark.
    pub(crate) fn advance_to(&mut self, later: Self) {
        self.next = later.next;
        match (&mut self.position, later.position) {
            (Some(current), Some(later)) => current.merge(&later),
            (current @ None, later) => *current = later,
            (Some(_), None) => {}
        }
    }
}

/// Cursors of all sinks of a workflow.
pub(crate) struct DeliveryProgress {
    state: Mutex<ProgressState>,
    low: watch::Sender<ProgressMark>,
    moved: Notify,
    /// Wakes all of its waiters whenever any sink advances.
    advanced: Notify,
    /// Set while previous owners may still have to deliver older messages (I4).
    is_blocked: watch::Sender<bool>,
    // Trimmed inline rather than by a task, because ingest may be waiting for the space.
    ring: Option<Arc<RingBuffer>>,
    outcomes: OutcomeLedger,
}

#[derive(Default)]
struct ProgressState {
    sinks: Vec<SinkProgress>,
    /// What each sink has settled ahead of its cursor.
    settled: Vec<SettledRanges>,
    /// A position that arrived without messages. It applies once everything below its sequence
    /// number is passed.
    idle_mark: ProgressMark,
    successes: Option<SuccessCounter>,
    /// Sequence number after the newest block that any sink has received, confirmed or not.
    sent: u64,
}

/// Progress of one sink.
#[derive(Clone, Debug, Default)]
struct SinkProgress {
    mark: ProgressMark,
    /// Sequence number after the messages that the mark's position came from.
    position_seq: u64,
}

impl ProgressState {
    /// I3, I4: the shared mark is the minimum, so an acknowledgment never covers an undelivered
    /// message.
    fn low(&self) -> ProgressMark {
        self.mark_of(self.sinks.iter().min_by_key(|sink| sink.mark.next))
    }

    /// Returns a sink's mark, including a position that arrived without messages.
    fn mark_of(&self, sink: Option<&SinkProgress>) -> ProgressMark {
        let SinkProgress {
            mut mark,
            position_seq,
        } = sink.cloned().unwrap_or_default();
        if let Some(position) = &self.idle_mark.position
            && (position_seq..=mark.next).contains(&self.idle_mark.next)
        {
            source_position::merge(&mut mark.position, position);
        }
        mark
    }
}

impl DeliveryProgress {
    /// Creates the tracker from each sink's cursor.
    pub(crate) fn new(cursors: &[u64], ring: Option<Arc<RingBuffer>>) -> Self {
        let at_cursor = |next: &u64| SinkProgress {
            mark: ProgressMark {
                next: *next,
                position: None,
            },
            position_seq: 0,
        };
        let state = ProgressState {
            sinks: cursors.iter().map(at_cursor).collect(),
            settled: vec![SettledRanges::default(); cursors.len()],
            idle_mark: ProgressMark::default(),
            successes: None,
            sent: 0,
        };
        let low = watch::Sender::new(state.low());
        Self {
            state: Mutex::new(state),
            low,
            moved: Notify::new(),
            advanced: Notify::new(),
            is_blocked: watch::Sender::new(false),
            ring,
            outcomes: OutcomeLedger::default(),
        }
    }

    pub(crate) fn with_outcomes(self, outcomes: OutcomeLedger) -> Self {
        Self { outcomes, ..self }
    }

    /// Returns the ledger, which must have a message's outcome before a cursor passes it.
    pub(crate) fn outcomes(&self) -> &OutcomeLedger {
        &self.outcomes
    }

    /// Keeps the sinks from starting, or lets them start.
    pub(crate) fn set_blocked(&self, is_blocked: bool) {
        self.is_blocked.send_replace(is_blocked);
    }

    /// Returns whether previous owners may still have older messages to deliver.
    pub(crate) fn is_blocked(&self) -> bool {
        *self.is_blocked.borrow()
    }

    /// Waits until the sinks may start.
    pub(crate) async fn wait_until_unblocked(&self) {
        let mut is_blocked = self.is_blocked.subscribe();
        // The sender lives as long as `self`.
        drop(is_blocked.wait_for(|is_blocked| !is_blocked).await);
    }

    /// Counts the messages that all sinks pass from now on, except those that are [excluded](Self::exclude).
    pub(crate) fn count_successes(&self, counter: IntCounter) {
        let mut state = self.lock();
        let from = state.low().next;
        state.successes = Some(SuccessCounter::new(counter, from));
    }

    /// Records that messages were not processed successfully. Must be called before a cursor passes
    /// them.
    pub(crate) fn exclude(&self, messages: Range<u64>) {
        if let Some(successes) = &mut self.lock().successes {
            successes.exclude(messages);
        }
    }

    /// Advances a sink's cursor. Everything that it passes must already be safe.
    pub(crate) fn advance(&self, sink: usize, mark: ProgressMark) {
        let mut state = self.lock();
        let Some(progress) = state.sinks.get_mut(sink) else {
            return;
        };
        debug_assert!(mark.next >= progress.mark.next, "a cursor never moves back");
        if mark.position.is_some() {
            progress.position_seq = mark.next;
        }
        let cursor = mark.next;
        progress.mark.advance_to(mark);
        state.settled[sink].trim(cursor);
        let low = state.low();
        if let Some(successes) = &mut state.successes {
            successes.advance(low.next);
        }
        drop(state);
        self.publish(low);
        self.advanced.notify_waiters();
    }

    /// Records a position that arrived without messages. It takes effect once everything below
    /// `next` is passed.
    pub(crate) fn record_position(&self, next: u64, position: &Position) {
        let mut state = self.lock();
        if state.idle_mark.next != next {
            // Messages have arrived since the earlier position, so it may be stale for their
            // partitions.
            state.idle_mark = ProgressMark {
                next,
                position: None,
            };
        }
        source_position::merge(&mut state.idle_mark.position, position);
        let low = state.low();
        drop(state);
        self.publish(low);
    }

    fn publish(&self, low: ProgressMark) {
        let trim_below = low.next;
        self.low.send_if_modified(|current| {
            // Sinks can get here out of order; the shared mark only moves forward.
            let is_advanced = low.next >= current.next && *current != low;
            if is_advanced {
                *current = low;
            }
            is_advanced
        });
        if let Some(ring) = &self.ring {
            ring.trim(trim_below);
        }
        self.moved.notify_one();
    }

    /// Waits until a cursor has moved since the last call.
    pub(crate) async fn wait_for_move(&self) {
        self.moved.notified().await;
    }

    /// Wakes [`DeliveryProgress::wait_for_move`] without moving a cursor.
    pub(crate) fn notify_moved(&self) {
        self.moved.notify_one();
    }

    /// Returns every sink's cursor.
    pub(crate) fn cursors(&self) -> Vec<u64> {
        let cursor = |cursor: &SinkProgress| cursor.mark.next;
        self.lock().sinks.iter().map(cursor).collect()
    }

    /// Reads or changes what a sink has settled ahead of its cursor.
    pub(crate) fn with_settled<T>(
        &self,
        sink: usize,
        access: impl FnOnce(&mut SettledRanges) -> T,
    ) -> T {
        access(&mut self.lock().settled[sink])
    }

    /// Returns every sink's cursor and its encoded settled ranges, as of one instant.
    pub(crate) fn checkpoint(&self, stream: &str, epoch: u64) -> (Vec<u64>, Vec<Option<Vec<u8>>>) {
        let state = self.lock();
        state
            .sinks
            .iter()
            .zip(&state.settled)
            .map(|(sink, settled)| {
                (
                    sink.mark.next,
                    settled.encode(stream, epoch, sink.mark.next),
                )
            })
            .unzip()
    }

    /// Records that a sink has received the blocks below `next`.
    pub(crate) fn record_sent(&self, next: u64) {
        let mut state = self.lock();
        state.sent = state.sent.max(next);
    }

    /// Returns how far the fastest sink has come, including a write of blocks that is in progress.
    pub(crate) fn furthest(&self) -> u64 {
        let state = self.lock();
        let cursors = state.sinks.iter().map(|sink| sink.mark.next);
        cursors.fold(state.sent, u64::max)
    }

    /// Returns the mark that one sink has passed.
    pub(crate) fn mark_of(&self, sink: usize) -> ProgressMark {
        let state = self.lock();
        state.mark_of(state.sinks.get(sink))
    }

    /// Returns the mark that all sinks have passed.
    pub(crate) fn low(&self) -> ProgressMark {
        self.low.borrow().clone()
    }

    /// Waits until all sinks have passed everything below `next`.
    pub(crate) async fn wait_until_passed(&self, next: u64) {
        let mut low = self.low.subscribe();
        // The sender lives as long as `self`, so the wait cannot fail.
        let _closed = low.wait_for(|mark| mark.next >= next).await.is_err();
    }

    /// Waits until all sinks have settled some messages, even if an earlier one pins a cursor (I13).
    pub(crate) async fn wait_until_settled(&self, seqs: Range<u64>) {
        loop {
            let advanced = self.advanced.notified();
            let has_passed = self.low.borrow().next >= seqs.end;
            if has_passed || self.is_settled_ahead(&seqs) {
                return;
            }
            advanced.await;
        }
    }

    /// Returns whether some cursors are behind the messages, but their sinks have settled them.
    fn is_settled_ahead(&self, seqs: &Range<u64>) -> bool {
        let state = self.lock();
        let mut behind = state
            .sinks
            .iter()
            .zip(&state.settled)
            .filter(|(sink, _)| sink.mark.next < seqs.end)
            .peekable();
        behind.peek().is_some() && behind.all(|(_, settled)| settled.covers(seqs))
    }

    /// Waits until one sink has passed everything below `end()`, which may grow in the meantime.
    pub(crate) async fn wait_until_caught_up(&self, sink: usize, end: impl Fn() -> u64) {
        loop {
            let advanced = self.advanced.notified();
            if end() <= self.mark_of(sink).next {
                return;
            }
            advanced.await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, ProgressState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::TypedPosition;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[test]
    fn i3_slowest_sink_holds_back_low_mark() {
        let progress = DeliveryProgress::new(&[0, 0], None);
        progress.advance(
            0,
            ProgressMark {
                next: 50,
                position: None,
            },
        );
        assert_eq!(progress.low().next, 0);
        progress.advance(
            1,
            ProgressMark {
                next: 5,
                position: None,
            },
        );
        assert_eq!(progress.low().next, 5);
    }

    #[derive(Serialize, Deserialize)]
    struct TestPosition(u64);

    impl TypedPosition for TestPosition {
        const VERSION: u16 = 1;
        fn covers(&self, other: &Self) -> bool {
            self.0 >= other.0
        }
    }

    fn mark(next: u64, offset: u64) -> ProgressMark {
        ProgressMark {
            next,
            position: Some(Position::encode(1, &TestPosition(offset))),
        }
    }

    #[test]
    fn i2_position_without_messages_applies_after_earlier_messages() {
        let progress = DeliveryProgress::new(&[0], None);
        progress.advance(0, mark(3, 30));
        progress.record_position(5, &Position::encode(1, &TestPosition(60)));
        assert_eq!(progress.low(), mark(3, 30));
        progress.advance(0, mark(5, 50));
        assert_eq!(progress.low(), mark(5, 60));
        progress.advance(0, mark(6, 70));
        assert_eq!(progress.low(), mark(6, 70));
    }
}
