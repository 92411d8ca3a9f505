//! An index of the rows whose changes a sink has missed because they are dead letters.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
};

use hermod_sdk::{Message, Operation, SinkRecord, Text};

use crate::{
    dead_letter::{DeadLetterError, DeadLetterOrigin, DeadLetterQueue, DeadLetterState},
    tables::is_table_change,
};

/// Number of dead letters to read at a time.
const SCAN_CHUNK: usize = 256;

/// A change that is a dead letter, or whose replay has yet to reach the sink.
#[derive(Clone, Copy)]
pub(super) struct FailedChange {
    /// Sequence number of the dead letter.
    pub(super) seq: u64,
    id_hash: u64,
    ingest_ms: i64,
    /// Sequence number in the buffer, if the sink failed it in this run.
    buffer_seq: Option<u64>,
    /// ID of its row schema, if it is stored as the sink received it and may be superseded.
    shape: Option<u64>,
    /// Whether a later change of its row has gone to the sink.
    pub(super) is_overtaken: bool,
}

impl FailedChange {
    /// Returns whether a record is certain to be later, and makes this change irrelevant.
    pub(super) fn is_replaced_by(&self, record: &SinkRecord, is_replay: bool) -> bool {
        let is_later = self.ingest_ms < record.message.ingest_time_ms
            || (!is_replay && self.buffer_seq.is_some_and(|seq| seq < record.seq));
        is_later
            && self
                .shape
                .is_some_and(|shape| replaces(&record.message, shape))
    }
}

/// Returns whether a message overwrites every column of a row with the schema `shape`.
pub(super) fn replaces(message: &Message, shape: u64) -> bool {
    message.operation == Operation::Delete
        || message
            .row()
            .is_some_and(|row| row.shape().layout_id() == shape && row.unchanged().is_empty())
}

/// The failed changes of one sink, by row.
#[derive(Default)]
pub(super) struct FailedRows {
    hasher: RandomState,
    changes: HashMap<u64, Vec<FailedChange>>,
    /// Sequence number after the dead letters that were read. `None` until the first read.
    end: Option<u64>,
}

impl FailedRows {
    pub(super) fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.end.is_some()
    }

    pub(super) fn clear(&mut self) {
        self.changes = HashMap::new();
    }

    /// Returns a hash of the table and the key, if the message is a change of a row with a key.
    pub(super) fn row_hash(&self, message: &Message) -> Option<u64> {
        let key = message.key.as_ref()?;
        let table = (&message.database, &message.schema, &message.table);
        (is_table_change(message) && message.table_event().is_none())
            .then(|| self.hasher.hash_one((table, key)))
    }

    /// Adds a dead letter. With `is_own`, the message is as the sink received it.
    pub(super) fn add(&mut self, seq: u64, message: &Message, is_own: bool) {
        let Some(row) = self.row_hash(message) else {
            return;
        };
        let shape = message
            .row()
            .filter(|_| is_own)
            .map(|row| row.shape().layout_id());
        let change = FailedChange {
            seq,
            id_hash: self.hasher.hash_one(&message.id),
            ingest_ms: message.ingest_time_ms,
            buffer_seq: None,
            shape,
            is_overtaken: false,
        };
        self.changes.entry(row).or_default().push(change);
    }

    /// Adds the dead letters that were stored since the last call. The first call adds only the open ones.
    pub(super) async fn read_new(&mut self, queue: &DeadLetterQueue, sink: &Text) {
        let (first, end) = queue.bounds();
        let mut from = self.end.unwrap_or(0).max(first);
        while from < end {
            let dead_letters = match queue.list(from, SCAN_CHUNK.min((end - from) as usize)) {
                Ok(dead_letters) => dead_letters,
                // I6: listing the queue reports the damage.
                Err(DeadLetterError::Damaged { seq, .. }) => {
                    from = seq.max(from) + 1;
                    continue;
                }
                Err(_) => {
                    from += 1;
                    continue;
                }
            };
            from = dead_letters.last().map_or(end, |last| last.seq + 1);
            for dead_letter in dead_letters {
                let is_outstanding = dead_letter.state == DeadLetterState::Open
                    || (dead_letter.state == DeadLetterState::Replayed && self.is_loaded());
                if is_outstanding
                    && dead_letter.is_missing_change()
                    && dead_letter.sinks.contains(sink)
                {
                    let is_own = matches!(dead_letter.origin, DeadLetterOrigin::Sink(_));
                    self.add(dead_letter.seq, &dead_letter.message, is_own);
                }
            }
            tokio::task::yield_now().await;
        }
        self.end = Some(end.max(from));
    }

    /// Records where in the buffer the sink has just failed a message.
    pub(super) fn set_buffer_seq(&mut self, message: &Message, buffer_seq: u64) {
        let id_hash = self.hasher.hash_one(&message.id);
        let row = self.row_hash(message);
        let changes = row.and_then(|row| self.changes.get_mut(&row));
        let mut changes = changes.into_iter().flatten();
        if let Some(change) = changes.rfind(|change| change.id_hash == id_hash) {
            change.buffer_seq = Some(buffer_seq);
        }
    }

    /// Returns the hash of a message's row, if that row has failed changes.
    pub(super) fn find(&self, message: &Message) -> Option<u64> {
        let row = self.row_hash(message)?;
        self.changes.contains_key(&row).then_some(row)
    }

    /// Records that a change can no longer be superseded.
    pub(super) fn keep(&mut self, row: u64, seq: u64) {
        let changes = self.changes.get_mut(&row).into_iter().flatten();
        for change in changes.filter(|change| change.seq == seq) {
            change.shape = None;
        }
    }

    /// Removes the change of a row with the given dead letter.
    pub(super) fn remove(&mut self, row: u64, seq: u64) -> Option<FailedChange> {
        let changes = self.changes.get_mut(&row)?;
        let index = changes.iter().position(|change| change.seq == seq)?;
        let removed = changes.remove(index);
        if changes.is_empty() {
            self.changes.remove(&row);
        }
        Some(removed)
    }

    /// Returns the changes of a row that may precede a record. `replay_of` is its own dead letter.
    pub(super) fn earlier(
        &mut self,
        row: u64,
        record: &SinkRecord,
        replay_of: Option<u64>,
    ) -> impl Iterator<Item = &mut FailedChange> {
        let id_hash = self.hasher.hash_one(&record.message.id);
        let rank = (record.message.ingest_time_ms, replay_of.unwrap_or(u64::MAX));
        let redelivered_at = replay_of.is_none().then_some(record.seq);
        let changes = self.changes.get_mut(&row).into_iter().flatten();
        changes.filter(move |change| {
            let order = change.buffer_seq.zip(redelivered_at);
            change.id_hash != id_hash
                && (change.ingest_ms, change.seq) < rank
                && order.is_none_or(|(failed, seq)| failed < seq)
        })
    }
}
