//! Preserves per-key order behind dead letters: a later message waits until the earlier one with
//! the same key is resolved.
//!
//! Each sink has a queue for every key with an open dead letter. A new message for that key also
//! becomes a dead letter, queued behind the first, and is released once the first has been replayed
//! and written, or discarded. A row therefore never regresses to an older value, no matter when its
//! dead letters are replayed.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use hermod_sdk::{Message, Text};

use super::{APPROVAL, DeadLetter, DeadLetterEntry, OVERTAKEN};
use crate::{plan::OrderingKey, primitives::mutex::Mutex, storage::envelope::ReplayOf};

/// Kind for a dead letter that is only waiting for an earlier one with the same key.
pub(crate) const WAITS: &str = "waits";

/// Order of a dead letter in its queue: the time of its first failure, in milliseconds since the
/// Unix epoch, and its original sequence number.
type QueueRank = (i64, u64);

impl DeadLetter {
    pub(crate) fn queue_rank(&self) -> QueueRank {
        let original_seq = self.replay_of.map_or(self.seq, |previous| previous.seq);
        (self.first_ms(), original_seq)
    }
}

/// Identifies a run of a workflow, or of the drain of one of its buffers: its scope and its epoch.
pub(crate) type KeyQueueOwner = (Text, u64);

/// The per-key queues of one workflow. They exist only while it runs with automatic replay enabled.
#[derive(Default)]
pub(crate) struct KeyQueues {
    state: Mutex<Option<KeyQueueState>>,
}

#[derive(Default)]
struct KeyQueueState {
    owner: KeyQueueOwner,
    // Keyed by hash. Colliding keys wait for each other, which is harmless.
    queues: HashMap<(Text, u64), BTreeMap<QueueRank, KeyQueueItem>>,
    /// Queues that may make progress. Most dead letters wait for a user.
    active: HashSet<(Text, u64)>,

    orderings: HashMap<Text, OrderingKey>,
}

#[derive(Clone, Copy, Debug)]
struct KeyQueueItem {
    /// Sequence number of the dead letter.
    seq: u64,
    /// Whether the message itself failed, as opposed to waiting for another.
    has_failed: bool,
    /// Sequence number in the buffer, once replayed.
    replay_seq: Option<u64>,
}

/// The dead letter that a message must wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyQueueBlocker {
    /// Sequence number of the dead letter.
    pub(crate) seq: u64,
    /// Failure time of the last entry in the queue, in milliseconds since the Unix epoch. Later
    /// entries must not be older.
    pub(crate) since_ms: i64,
}

impl KeyQueueState {
    fn queue_key(&self, sink: &Text, message: &Message) -> Option<(Text, u64)> {
        // Store our own copy of the name: one read from the log would keep its entire read buffer
        // alive.
        let (sink, order) = self.orderings.get_key_value(sink)?;
        Some((sink.clone(), order.replay_queue(message)?))
    }

    fn add(
        &mut self,
        seq: u64,
        rank: QueueRank,
        has_failed: bool,
        sinks: &[Text],
        message: &Message,
    ) {
        for sink in sinks {
            if let Some(queue_key) = self.queue_key(sink, message) {
                let item = KeyQueueItem {
                    seq,
                    has_failed,
                    replay_seq: None,
                };
                if !has_failed {
                    // The dead letter it waits for may already be resolved.
                    self.active.insert(queue_key.clone());
                }
                self.queues.entry(queue_key).or_default().insert(rank, item);
            }
        }
    }

    /// Updates the entries of the given dead letters, removing those for which `update_item` returns
    /// false.
    fn update(
        &mut self,
        dead_letters: &[DeadLetter],
        update_item: impl Fn(&mut KeyQueueItem) -> bool,
    ) {
        for dead_letter in dead_letters {
            for sink in &dead_letter.sinks {
                let Some(queue_key) = self.queue_key(sink, &dead_letter.message) else {
                    continue;
                };
                let Some(item) = self.queues.get_mut(&queue_key) else {
                    continue;
                };
                let Some(rank) = find_rank(item, dead_letter.first_ms(), dead_letter.seq) else {
                    continue;
                };
                if item.get_mut(&rank).is_some_and(|item| !update_item(item)) {
                    item.remove(&rank);
                }
                self.active.insert(queue_key);
            }
        }
    }
}

/// Returns the rank of a dead letter in its queue.
fn find_rank(
    queue: &BTreeMap<QueueRank, KeyQueueItem>,
    first_ms: i64,
    seq: u64,
) -> Option<QueueRank> {
    let mut candidates = queue.range((first_ms, 0)..=(first_ms, u64::MAX));
    candidates
        .find(|(_, item)| item.seq == seq)
        .map(|(rank, _)| *rank)
}

impl KeyQueues {
    /// Starts tracking order for the sinks of a run, each with its ordering key.
    pub(crate) fn start(
        &self,
        owner: KeyQueueOwner,
        sinks: impl IntoIterator<Item = (Text, OrderingKey)>,
    ) {
        let state = KeyQueueState {
            owner,
            orderings: sinks.into_iter().collect(),
            ..KeyQueueState::default()
        };
        *self.state.lock() = Some(state);
    }

    /// Returns whether a run is tracking order.
    pub(crate) fn is_started(&self) -> bool {
        self.state.lock().is_some()
    }

    /// Clears all queues, unless another run has started.
    pub(crate) fn stop(&self, owner: &KeyQueueOwner) {
        let mut state = self.state.lock();
        if state.as_ref().is_some_and(|state| state.owner == *owner) {
            *state = None;
        }
    }

    /// Loads dead letters that were already open.
    pub(crate) fn load(&self, dead_letters: &[DeadLetter]) {
        if let Some(state) = &mut *self.state.lock() {
            for dead_letter in dead_letters
                .iter()
                .filter(|dead_letter| !dead_letter.is_lost())
            {
                let has_failed = *dead_letter.kind != *WAITS;
                state.add(
                    dead_letter.seq,
                    dead_letter.queue_rank(),
                    has_failed,
                    &dead_letter.sinks,
                    &dead_letter.message,
                );
            }
        }
    }

    /// Adds a replay that an earlier run appended to the buffer, unless it has failed again since.
    pub(super) fn load_replay(
        &self,
        origin: ReplayOf,
        replay_seq: u64,
        sinks: &[Text],
        message: &Message,
    ) {
        let Some(state) = &mut *self.state.lock() else {
            return;
        };
        let Some(first_ms) = origin.first_ms else {
            return;
        };
        for sink in sinks {
            if let Some(queue_key) = state.queue_key(sink, message) {
                let item = KeyQueueItem {
                    seq: origin.seq,
                    has_failed: true,
                    replay_seq: Some(replay_seq),
                };
                state.active.insert(queue_key.clone());
                let queue = state.queues.entry(queue_key).or_default();
                queue.entry((first_ms, origin.seq)).or_insert(item);
            }
        }
    }

    /// Returns the hash that selects a message's queue, if it has one.
    pub(crate) fn key_hash(&self, sink: &Text, message: &Message) -> Option<u64> {
        Some(self.state.lock().as_ref()?.queue_key(sink, message)?.1)
    }

    /// Adds newly written dead letters, numbered from `first`.
    pub(super) fn on_opened(&self, first: u64, entries: &[DeadLetterEntry]) {
        let mut state = self.state.lock();
        let Some(state) = &mut *state else { return };
        for (entry, seq) in entries.iter().zip(first..) {
            if [APPROVAL, OVERTAKEN].contains(&&*entry.kind) {
                // An approval can take arbitrarily long, and an overtaken message has lost its turn.
                continue;
            }
            let has_failed = *entry.kind != *WAITS;
            let mut rank = (entry.time_ms, seq);
            if let Some(previous) = entry.replay_of {
                // A replay that failed again keeps its rank.
                let first_ms = previous.first_ms.unwrap_or(entry.time_ms);
                rank = (first_ms, previous.seq);
                for sink in &entry.sinks {
                    let queue = state.queue_key(sink, &entry.message);
                    let queue = queue.and_then(|queue| state.queues.get_mut(&queue));
                    let Some(queue) = queue else { continue };
                    if let Some(existing) = find_rank(queue, first_ms, previous.seq) {
                        queue.remove(&existing);
                        rank = existing;
                    }
                }
            }
            state.add(seq, rank, has_failed, &entry.sinks, &entry.message);
        }
    }

    /// Appends dead letters to the buffer and records their sequence numbers there. `append`
    /// returns the first of them.
    pub(super) fn append_replays<T, E>(
        &self,
        dead_letters: &[DeadLetter],
        append: impl FnOnce() -> Result<(u64, T), E>,
    ) -> Result<(u64, T), E> {
        let mut state = self.state.lock();
        let appended = append()?;
        if let Some(state) = &mut *state {
            for (dead_letter, replay_seq) in dead_letters.iter().zip(appended.0..) {
                state.update(std::slice::from_ref(dead_letter), |item| {
                    item.replay_seq = Some(replay_seq);
                    true
                });
            }
        }
        Ok(appended)
    }

    /// Records the buffer sequence number of a replayed dead letter.
    pub(crate) fn on_replayed(&self, dead_letter: &DeadLetter, replay_seq: u64) {
        let result = self.append_replays(std::slice::from_ref(dead_letter), || {
            Ok::<_, ()>((replay_seq, ()))
        });
        result.unwrap_or_default();
    }

    /// Records that a replay of these dead letters failed.
    pub(super) fn on_replay_failed(&self, dead_letters: &[DeadLetter]) {
        if let Some(state) = &mut *self.state.lock() {
            state.update(dead_letters, |item| {
                item.replay_seq = None;
                true
            });
        }
    }

    /// Removes closed dead letters from their queues.
    pub(super) fn on_closed(&self, dead_letters: &[DeadLetter]) {
        if let Some(state) = &mut *self.state.lock() {
            state.update(dead_letters, |_| false);
        }
    }

    /// Returns whether all queues are empty.
    pub(crate) fn is_idle(&self) -> bool {
        self.state
            .lock()
            .as_ref()
            .is_none_or(|state| state.queues.is_empty())
    }

    /// Returns the dead letter that a message must wait for, if any. `replay_of` returns the dead
    /// letter that the message was replayed from.
    pub(crate) fn find_blocker(
        &self,
        sink: &Text,
        seq: u64,
        message: &Message,
        replay_of: impl Fn() -> Option<ReplayOf>,
    ) -> Option<KeyQueueBlocker> {
        let mut state = self.state.lock();
        let state = state.as_mut()?;
        let queue = state.queue_key(sink, message)?;
        let queue = state.queues.get_mut(&queue)?;
        // Replays that precede this message in the buffer are resolved by now.
        let is_settled =
            |item: &KeyQueueItem| item.replay_seq.is_some_and(|replay_seq| replay_seq < seq);
        while queue
            .first_key_value()
            .is_some_and(|(_, first)| is_settled(first))
        {
            queue.pop_first();
        }
        let (rank, first) = queue.first_key_value()?;
        if let Some(origin) = replay_of() {
            let first_ms = origin.first_ms.unwrap_or(i64::MAX);
            let origin = find_rank(queue, first_ms, origin.seq).unwrap_or((first_ms, origin.seq));
            if *rank >= origin {
                return None;
            }
        }
        let (last, _) = queue.last_key_value()?;
        Some(KeyQueueBlocker {
            seq: first.seq,
            since_ms: last.0,
        })
    }

    /// Removes the entries that the sinks have passed and returns, in order, the sequence numbers
    /// of the dead letters this unblocks. The callback says whether a sink is done with a message.
    pub(crate) fn release(&self, has_finished: impl Fn(&str, u64) -> bool) -> Vec<u64> {
        let mut state = self.state.lock();
        let Some(state) = &mut *state else {
            return Vec::new();
        };
        let mut released = BTreeSet::new();
        let KeyQueueState { queues, active, .. } = state;
        active.retain(|queue_key| {
            let Some(queue) = queues.get_mut(queue_key) else {
                return false;
            };

            queue.retain(|_, item| {
                item.replay_seq
                    .is_none_or(|replay_seq| !has_finished(&queue_key.0, replay_seq))
            });
            let is_waiting = |item: &&KeyQueueItem| !item.has_failed && item.replay_seq.is_none();
            let heads = queue.iter().take_while(|(_, item)| is_waiting(item));
            let mut heads = heads.map(|(rank, item)| (*rank, item.seq)).peekable();
            let is_active =
                heads.peek().is_some() || queue.values().any(|entry| entry.replay_seq.is_some());
            released.extend(heads);
            if queue.is_empty() {
                queues.remove(queue_key);
            }
            is_active
        });
        released.into_iter().map(|(_, seq)| seq).collect()
    }
}

#[cfg(test)]
mod tests;
