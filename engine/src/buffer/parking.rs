//! Keeps the records of a failing or slow key in a stream of their own, so that the sink's cursor
//! can pass them (I3).
//!
//! Parking takes two writes: the records are appended to their key's stream, and a later checkpoint
//! settles them for the cursor. The checkpoint is the commit point. [`recovery`] drops every parked
//! record that it does not cover, so after a restart each record is either parked or in the buffer.
//! Checkpoints also trim the streams, together with the progress of their keys (I4).

mod queue;
pub(crate) mod recovery;
mod stream;
mod write;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use hermod_wal::LogReadLimit;

use super::{
    FileBuffer, LostRange,
    progress::{DeliveryProgress, ParkedUpdate},
};
use crate::storage::{parked::ParkedRecord, settled::RecordId};
use queue::ParkedQueue;

pub(crate) use stream::{ParkedReadError, ParkedStream};
pub(crate) use write::ParkingRefusal;

/// The parked keys of one sink.
#[derive(Clone)]
pub(crate) struct ParkingLot {
    buffer: Arc<FileBuffer>,
    /// The prefix of its streams' names.
    prefix: String,
    queues: HashMap<u64, ParkedQueue>,
    /// Streams that have been emptied, and can take another key.
    spare_streams: Vec<ParkedStream>,
    /// Whether only replayed dead letters are delivered, because the source has all other messages.
    only_replays: bool,
    /// How many parts the records have besides their first.
    further_parts: u64,
    unpublished: ParkedUpdate,
    is_changed: bool,
    /// The latest update of the backlog's steps, which all records that are parked from now on have.
    backlog_update: u64,
}

/// What follows the loaded records of a key.
pub(crate) enum ParkedRead {
    Records(Vec<ParkedRecord>),
    /// The caller must record the loss before it publishes the lot again (I6).
    Lost(LostRange),
}

/// Where loaded records are stored: the positions in the stream of each key.
#[derive(Default)]
pub(crate) struct ParkedLocations(HashMap<u64, (ParkedStream, BTreeSet<u64>)>);

impl ParkingLot {
    pub(crate) fn keys(&self) -> usize {
        self.queues.len()
    }

    pub(crate) fn backlog_update(&self) -> u64 {
        self.backlog_update
    }

    pub(crate) fn has_key(&self, key: u64) -> bool {
        self.queues.contains_key(&key)
    }

    /// Returns each key with the definition that it was computed by.
    pub(crate) fn definitions(&self) -> impl Iterator<Item = (u64, u64)> {
        self.queues
            .iter()
            .map(|(key, queue)| (*key, queue.definition))
    }

    /// Returns whether a record in memory is also parked.
    pub(crate) fn holds(&self, key: u64, id: RecordId) -> bool {
        self.queues
            .get(&key)
            .is_some_and(|queue| queue.loaded.contains_key(&id))
    }

    /// Returns the sequence number of a key's newest record.
    pub(crate) fn last_seq(&self, key: u64) -> Option<u64> {
        self.queues.get(&key).map(|queue| queue.last.seq)
    }

    /// Returns the sequence number of a key's oldest record, or of an earlier one while none is loaded.
    pub(crate) fn oldest_seq(&self, key: u64) -> Option<u64> {
        self.queues.get(&key).map(|queue| queue.oldest_seq)
    }

    /// Returns whether a key has parked a later record.
    pub(crate) fn has_passed(&self, key: u64, id: RecordId) -> bool {
        self.queues.get(&key).is_some_and(|queue| id < queue.last)
    }

    /// Returns whether a record is to be delivered.
    pub(crate) fn wants(&self, record: &ParkedRecord) -> bool {
        !self.only_replays || record.replay_of.is_some()
    }

    /// Returns a key's stream with the position of its oldest record. Before that, the stream may still
    /// have those of another key.
    pub(crate) fn stream(&self, key: u64) -> Option<(ParkedStream, u64)> {
        let queue = self.queues.get(&key)?;
        let loaded = queue.loaded.values().next();
        let head = loaded.map_or(queue.unread.start, |record| record.position);
        Some((queue.stream.clone(), head))
    }

    /// Returns the stream of each key.
    pub(crate) fn streams(&self) -> impl Iterator<Item = ParkedStream> {
        self.queues.values().map(|queue| queue.stream.clone())
    }

    /// Returns whether a key is parked, and none of its records are loaded.
    pub(crate) fn needs_load(&self, key: u64) -> bool {
        self.queues
            .get(&key)
            .is_some_and(|queue| queue.loaded.is_empty())
    }

    /// Reads a key's next records, each of which the caller must [`load`](Self::load) in turn.
    /// Returns `None` at the end of its stream.
    pub(crate) async fn read(
        &mut self,
        key: u64,
        limit: LogReadLimit,
    ) -> Result<Option<ParkedRead>, ParkedReadError> {
        let Some(queue) = self
            .queues
            .get_mut(&key)
            .filter(|queue| !queue.unread.is_empty())
        else {
            return Ok(None);
        };

        let stream = queue.stream.clone();
        let from = queue.unread.start;
        match tokio::task::spawn_blocking(move || stream.read(from, limit)).await? {
            Ok(records) => Ok(Some(ParkedRead::Records(records))),
            Err(ParkedReadError::Damaged(lost)) => {
                queue.unread.start = lost.to.min(queue.unread.end);
                self.trim(key);
                Ok(Some(ParkedRead::Lost(lost)))
            }
            Err(error) => Err(error),
        }
    }

    /// Notes the outputs of a key's next record. It stays parked until all are [released](Self::release).
    pub(crate) fn load(
        &mut self,
        key: u64,
        record: &ParkedRecord,
        ids: impl Iterator<Item = RecordId>,
    ) {
        let queue = self.queues.get_mut(&key).expect("the key is parked");
        let has_outputs = queue.pass(record, ids);
        if let Some(origin) = record.replay_of {
            self.buffer.remember_parked_replay(record.seq, origin);
        }
        if !has_outputs {
            self.finish(record.seq, record.parts.len());
        }
        self.trim(key);
    }

    /// Returns where those of the records are stored that are parked.
    pub(crate) fn locate(&self, records: impl Iterator<Item = (u64, RecordId)>) -> ParkedLocations {
        let mut locations = ParkedLocations::default();
        for (key, id) in records {
            if let Some(queue) = self.queues.get(&key)
                && let Some(loaded) = queue.loaded.get(&id)
            {
                let (_, positions) = locations
                    .0
                    .entry(key)
                    .or_insert_with(|| (queue.stream.clone(), BTreeSet::new()));
                positions.insert(loaded.position);
            }
        }
        locations
    }

    /// Removes an output that is confirmed, durably dead-lettered or skipped. Returns whether it was
    /// parked.
    pub(crate) fn release(&mut self, key: u64, id: RecordId) -> bool {
        let Some(finished_parts) = self
            .queues
            .get_mut(&key)
            .and_then(|queue| queue.release(id))
        else {
            return false;
        };

        if finished_parts > 0 {
            self.finish(id.seq, finished_parts);
        }
        self.trim(key);
        true
    }

    fn finish(&mut self, seq: u64, parts: usize) {
        self.further_parts = self.further_parts.saturating_sub(parts as u64 - 1);
        if self.buffer.forget_parked_replay(seq) {
            self.unpublished.finished_replays.push(seq);
        }
        self.unpublished.released.push(seq);
    }

    /// Hands the changes to the next checkpoint. This must precede the progress that follows from
    /// them: the cursor's passing of parked records, and later records of a key that has left (I4).
    pub(crate) fn publish(&mut self, progress: &DeliveryProgress, sink: usize) {
        if !std::mem::take(&mut self.is_changed) {
            return;
        }

        let oldest = self
            .queues
            .values()
            .map(|queue| (queue.oldest_seq, queue.oldest_ms))
            .min();

        if self.queues.is_empty() {
            // Records that a restart has dropped, or that were damaged, are still counted.
            self.further_parts = 0;
        }

        let update = ParkedUpdate {
            further_parts: self.further_parts,
            oldest: oldest.map(|(seq, _)| seq),
            oldest_ms: oldest.map(|(_, ms)| ms),
            records: self.queues.values().map(ParkedQueue::len).sum::<u64>() + self.further_parts,
            ..std::mem::take(&mut self.unpublished)
        };
        progress.update_parked(sink, update);
    }

    fn trim(&mut self, key: u64) {
        let queue = self.queues.get_mut(&key).expect("the key is parked");
        self.is_changed = true;
        self.unpublished
            .trims
            .insert(queue.stream.id, queue.advance_head());

        if queue.len() == 0 {
            self.spare_streams.push(queue.stream.clone());
            self.queues.remove(&key);
        }
    }
}

impl ParkedLocations {
    pub(crate) async fn read(self) -> Result<Vec<ParkedRecord>, ParkedReadError> {
        if self.0.is_empty() {
            return Ok(Vec::new());
        }

        tokio::task::spawn_blocking(move || {
            let mut found = Vec::new();
            for (stream, mut positions) in self.0.into_values() {
                while let Some(&from) = positions.first() {
                    let limit = LogReadLimit {
                        records: positions.len(),
                        bytes: 1 << 20,
                    };
                    for (position, record) in (from..).zip(stream.read(from, limit)?) {
                        found.extend(positions.remove(&position).then_some(record));
                    }
                }
            }
            Ok(found)
        })
        .await?
    }
}
