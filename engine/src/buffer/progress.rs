//! Tracks each sink's cursor and the low watermark of all sinks, on which every acknowledgment is
//! based.

mod sink;
mod successes;

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
    sync::Arc,
};

use hermod_sdk::{Position, Text};
use hermod_wal::StreamId;
use prometheus::IntCounter;
use tokio::sync::{Notify, watch};

use super::{RingBuffer, outcomes::OutcomeLedger, target_offset::TargetOffset};
use crate::{
    primitives::mutex::Mutex,
    storage::{failure_clocks::FailureClocks, keys, settled::SettledRanges, source_position},
};
use sink::SinkProgress;
use successes::SuccessCounter;

pub(crate) use sink::ParkedUpdate;

/// A point in the buffer. Everything below `next` is confirmed, dead-lettered or filtered out (I3).
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ProgressMark {
    pub(crate) next: u64,
    /// Source position that this mark covers, if known.
    pub(crate) position: Option<Position>,
}

impl ProgressMark {
    /// Returns a mark without a position.
    pub(crate) fn at(next: u64) -> Self {
        Self {
            next,
            position: None,
        }
    }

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
    /// For each sink, the keys that those messages have, or `None` if they may have any.
    earlier_keys: Vec<watch::Sender<Option<BTreeSet<u64>>>>,
    // Trimmed inline rather than by a task, because ingest may be waiting for the space.
    ring: Option<Arc<RingBuffer>>,
    outcomes: OutcomeLedger,
    /// By sink, what a transactional one knows of its target.
    targets: Vec<Option<Arc<TargetOffset>>>,
}

#[derive(Default)]
struct ProgressState {
    sinks: Vec<SinkProgress>,

    /// A position that arrived without messages. It applies once everything below its sequence
    /// number is passed.
    idle_mark: ProgressMark,
    successes: Option<SuccessCounter>,
    /// Sequence number after the newest block that any sink has received, confirmed or not.
    sent: u64,
}

/// What a checkpoint stores of all sinks, as of one instant.
#[derive(Default)]
pub(super) struct ProgressSnapshot {
    pub(super) cursors: Vec<u64>,
    /// The registers that go with the cursors. One without a value is removed.
    pub(super) registers: Vec<(String, Option<Vec<u8>>)>,
    /// The first position that each stream of parked records still needs.
    pub(super) trims: HashMap<StreamId, u64>,
    /// For each sink, the keys of its parked records, if they are known.
    pub(super) parked_keys: Vec<Option<BTreeSet<u64>>>,
}

impl ProgressState {
    fn lowest_cursor(&self) -> u64 {
        self.sinks.iter().map(|sink| sink.cursor).min().unwrap_or(0)
    }

    fn most_parked(&self) -> u64 {
        self.sinks
            .iter()
            .map(|sink| sink.parked_records)
            .max()
            .unwrap_or(0)
    }

    /// I3, I4: the shared mark is the minimum, so an acknowledgment never covers an undelivered
    /// message.
    fn low(&self) -> ProgressMark {
        self.mark_of(self.sinks.iter().min_by_key(|sink| sink.mark.next))
    }

    /// Returns a sink's mark, including a position that arrived without messages.
    fn mark_of(&self, sink: Option<&SinkProgress>) -> ProgressMark {
        let mut mark = sink.map_or_default(|sink| sink.mark.clone());
        let position_seq = sink.map_or(0, |sink| sink.position_seq);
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
        let state = ProgressState {
            sinks: cursors.iter().copied().map(SinkProgress::new).collect(),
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
            earlier_keys: cursors
                .iter()
                .map(|_| watch::Sender::new(Some(BTreeSet::new())))
                .collect(),
            ring,
            outcomes: OutcomeLedger::default(),
            targets: Vec::new(),
        }
    }

    pub(crate) fn with_targets(self, targets: Vec<Option<Arc<TargetOffset>>>) -> Self {
        Self { targets, ..self }
    }

    pub(crate) fn target(&self, sink: usize) -> Option<&Arc<TargetOffset>> {
        self.targets.get(sink)?.as_ref()
    }

    /// Returns the first delivered message that a target has lost and may get again.
    pub(super) fn first_lost(&self) -> Option<u64> {
        self.targets
            .iter()
            .flatten()
            .filter_map(|target| target.held_from())
            .min()
    }

    /// Completes the tracker, after what earlier runs have parked is published.
    pub(crate) fn with_outcomes(self, outcomes: OutcomeLedger) -> Self {
        self.low.send_replace(self.state.lock().low());
        Self { outcomes, ..self }
    }

    /// Returns the ledger, which must have a message's outcome before a cursor passes it.
    pub(crate) fn outcomes(&self) -> &OutcomeLedger {
        &self.outcomes
    }

    /// Keeps the sinks from starting, or lets them start.
    pub(crate) fn set_blocked(&self, is_blocked: bool) {
        self.is_blocked.send_replace(is_blocked);
        for keys in &self.earlier_keys {
            keys.send_replace((!is_blocked).then(BTreeSet::new));
        }
    }

    /// Lets a sink start with all keys but these.
    pub(super) fn set_earlier_keys(&self, sink: usize, keys: BTreeSet<u64>) {
        self.earlier_keys[sink].send_replace(Some(keys));
    }

    pub(crate) fn earlier_keys(&self, sink: usize) -> watch::Receiver<Option<BTreeSet<u64>>> {
        self.earlier_keys[sink].subscribe()
    }

    /// Sets the keys that a next owner must hold for a sink's parked records, or `None` for all.
    pub(crate) fn set_parked_keys(&self, sink: usize, keys: Option<BTreeSet<u64>>) {
        let mut state = self.state.lock();
        if state.sinks[sink].parked_keys != keys {
            state.sinks[sink].parked_keys = keys;
            self.moved.notify_one();
        }
    }

    /// The same for all of its records, wherever its cursor is. It must need no further checkpoint.
    pub(crate) fn set_buffered_keys(&self, sink: usize, keys: BTreeSet<u64>) {
        self.state.lock().sinks[sink].buffered_keys = Some(keys);
    }

    pub(super) fn buffered_keys(&self, sink: usize) -> Option<BTreeSet<u64>> {
        self.state.lock().sinks[sink].buffered_keys.clone()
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
        let mut state = self.state.lock();
        let from = state.lowest_cursor();
        let parked = state.most_parked();
        state.successes = Some(SuccessCounter::new(counter, from, parked));
    }

    /// Records that messages were not processed successfully. Must be called before a cursor passes
    /// them.
    pub(crate) fn exclude(&self, messages: Range<u64>) {
        if let Some(successes) = &mut self.state.lock().successes {
            successes.exclude(messages);
        }
    }

    /// Advances a sink's cursor. Everything that it passes must already be safe.
    pub(crate) fn advance(&self, sink: usize, mark: ProgressMark) {
        self.update(sink, |progress| progress.advance(mark));
    }

    pub(crate) fn update_parked(&self, sink: usize, update: ParkedUpdate) {
        self.update(sink, |progress| progress.update_parked(update));
    }

    fn update(&self, sink: usize, change: impl FnOnce(&mut SinkProgress)) {
        let mut state = self.state.lock();
        let Some(progress) = state.sinks.get_mut(sink) else {
            return;
        };
        change(progress);

        let low = state.low();
        let cursor = state.lowest_cursor();
        let parked = state.most_parked();
        if let Some(successes) = &mut state.successes {
            successes.advance(cursor, parked);
        }
        drop(state);
        self.publish(low);
        self.advanced.notify_waiters();
    }

    /// Records a position that arrived without messages. It takes effect once everything below
    /// `next` is passed.
    pub(crate) fn record_position(&self, next: u64, position: &Position) {
        let mut state = self.state.lock();
        if state.idle_mark.next != next {
            // Messages have arrived since the earlier position, so it may be stale for their
            // partitions.
            state.idle_mark = ProgressMark::at(next);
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

    /// Returns every sink's cursor. It may have passed parked records.
    pub(crate) fn cursors(&self) -> Vec<u64> {
        self.state
            .lock()
            .sinks
            .iter()
            .map(|sink| sink.cursor)
            .collect()
    }

    /// Returns how many messages below `end` are ahead of a sink's cursor or parked.
    pub(crate) fn backlog(&self, sink: usize, end: u64) -> u64 {
        self.state.lock().sinks[sink].backlog(end)
    }

    /// Returns the ingest time of a sink's oldest parked record.
    pub(crate) fn oldest_parked_ms(&self, sink: usize) -> Option<i64> {
        self.state.lock().sinks[sink].oldest_parked_ms
    }

    pub(crate) fn parked_records(&self, sink: usize) -> u64 {
        self.state.lock().sinks[sink].parked_records
    }

    /// Returns whether a sink is done with a message, or `None` if the message may be parked.
    pub(crate) fn has_finished(&self, sink: usize, seq: u64) -> Option<bool> {
        self.state.lock().sinks[sink].has_finished(&(seq..seq.saturating_add(1)))
    }

    /// Returns how many of some messages ahead of a sink's cursor it may have yet to finish.
    pub(crate) fn unfinished_in(&self, sink: usize, seqs: &Range<u64>) -> u64 {
        self.state.lock().sinks[sink].unfinished_in(seqs)
    }

    pub(crate) fn failure_clocks(&self, sink: usize) -> FailureClocks {
        self.state.lock().sinks[sink].failure_clocks.clone()
    }

    /// Sets the times that the next checkpoint stores.
    pub(crate) fn set_failure_clocks(&self, sink: usize, clocks: FailureClocks) {
        self.state.lock().sinks[sink].failure_clocks = clocks;
    }

    /// Sets the register that the next checkpoint stores.
    pub(crate) fn set_receipts(&self, sink: usize, register: Option<Vec<u8>>) {
        self.state.lock().sinks[sink].receipts = register;
    }

    /// Like [`Self::backlog`], but without what is settled ahead of the cursor.
    pub(crate) fn unsettled(&self, sink: usize, end: u64) -> u64 {
        let progress = &self.state.lock().sinks[sink];
        end.saturating_sub(progress.cursor + progress.settled.messages()) + progress.parked_records
    }

    /// Reads or changes what a sink has settled ahead of its cursor.
    pub(crate) fn with_settled<T>(
        &self,
        sink: usize,
        access: impl FnOnce(&mut SettledRanges) -> T,
    ) -> T {
        access(&mut self.state.lock().sinks[sink].settled)
    }

    /// Returns each sink's cursor with what it has settled ahead of that.
    pub(super) fn settled_by_sink(&self) -> Vec<(u64, SettledRanges)> {
        let state = self.state.lock();
        let sinks = state.sinks.iter();
        sinks
            .map(|sink| (sink.cursor, sink.settled.clone()))
            .collect()
    }

    /// Returns what a checkpoint stores. `encode_settled` is given a sink's ranges and its cursor.
    pub(super) fn snapshot(
        &self,
        scope: &str,
        sinks: &[Text],
        encode_settled: impl Fn(&SettledRanges, u64) -> Option<Vec<u8>>,
    ) -> ProgressSnapshot {
        let mut snapshot = ProgressSnapshot::default();
        for (index, (id, sink)) in sinks.iter().zip(&self.state.lock().sinks).enumerate() {
            snapshot.cursors.push(sink.cursor);
            snapshot.trims.extend(&sink.trims);
            snapshot.parked_keys.push(match sink.parked_records {
                0 => Some(BTreeSet::new()),
                _ => sink.parked_keys.clone(),
            });
            snapshot.registers.extend([
                (keys::receipts(scope, id), sink.receipts.clone()),
                (
                    keys::confirmed(scope, id),
                    self.target(index)
                        .and_then(|target| target.encode(sink.cursor)),
                ),
                (
                    keys::settled(scope, id),
                    encode_settled(&sink.settled, sink.cursor),
                ),
                (
                    keys::oldest_parked(scope, id),
                    sink.oldest_parked
                        .map(|seq| [seq, sink.further_parts].map(u64::to_le_bytes).concat()),
                ),
                (
                    keys::failure_clocks(scope, id),
                    sink.failure_clocks.encode(),
                ),
            ]);
        }
        snapshot
    }

    /// Records that a sink has received the blocks below `next`.
    pub(crate) fn record_sent(&self, next: u64) {
        let mut state = self.state.lock();
        state.sent = state.sent.max(next);
    }

    /// Returns how far the fastest sink has come, including a write of blocks that is in progress.
    pub(crate) fn furthest(&self) -> u64 {
        let state = self.state.lock();
        let cursors = state.sinks.iter().map(|sink| sink.cursor);
        cursors.fold(state.sent, u64::max)
    }

    /// Returns the mark that one sink has passed.
    pub(crate) fn mark_of(&self, sink: usize) -> ProgressMark {
        let state = self.state.lock();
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
        let state = self.state.lock();
        let mut behind = state
            .sinks
            .iter()
            .filter(|sink| sink.mark.next < seqs.end)
            .peekable();
        behind.peek().is_some() && behind.all(|sink| sink.has_finished(seqs) == Some(true))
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
}

#[cfg(test)]
mod tests {
    use hermod_sdk::TypedPosition;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[test]
    fn i3_slowest_sink_holds_back_low_mark() {
        let progress = DeliveryProgress::new(&[0, 0], None);
        progress.advance(0, ProgressMark::at(50));
        assert_eq!(progress.low().next, 0);
        progress.advance(1, ProgressMark::at(5));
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
