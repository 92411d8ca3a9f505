//! Keeps the records of a failing or slow key in a stream of their own, so that the sink's cursor
//! can pass them (I3).
//!
//! Parking takes two writes: the records are appended to their key's stream, and a later checkpoint
//! settles them for the cursor. The checkpoint is the commit point. [`recovery`] drops every parked
//! record that it does not cover, so after a restart each record is either parked or in the buffer.
//! Checkpoints also trim the streams, together with the progress of their keys (I4).

mod input;
mod queue;
pub(crate) mod recovery;
mod rewrite;
mod stream;
mod write;

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use hermod_wal::LogReadLimit;

use super::{
    FileBuffer, LostRange,
    progress::{DeliveryProgress, ParkedUpdate},
};
use crate::storage::{parked::ParkedRecord, settled::RecordId};
use queue::ParkedQueue;

pub(crate) use input::input_of;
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

/// Where loaded records are stored: by stream and position, with each record's index in a request.
#[derive(Default)]
pub(crate) struct ParkedLocations(HashMap<u64, (ParkedStream, BTreeMap<u64, usize>)>);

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

    /// Returns whether a key has parked a later record.
    pub(crate) fn has_passed(&self, key: u64, definition: u64, id: RecordId) -> bool {
        self.queues
            .get(&key)
            .is_some_and(|queue| queue.definition == definition && id < queue.last)
    }

    /// Returns whether a key is parked, and none of its records are loaded.
    pub(crate) fn needs_load(&self, key: u64) -> bool {
        self.queues
            .get(&key)
            .is_some_and(|queue| queue.loaded.is_empty())
    }

    /// Loads a key's next records, which stay parked until they are [released](Self::release).
    /// Returns `None` at the end of its stream.
    pub(crate) async fn load(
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
        let read = match tokio::task::spawn_blocking(move || stream.read(from, limit)).await? {
            Ok(mut records) => {
                records.retain(|record| {
                    let is_wanted = !self.only_replays || record.replay_of.is_some();
                    queue.pass(is_wanted.then_some(record), &self.buffer);
                    is_wanted
                });
                ParkedRead::Records(records)
            }
            Err(ParkedReadError::Damaged(lost)) => {
                queue.unread.start = lost.to.min(queue.unread.end);
                ParkedRead::Lost(lost)
            }
            Err(error) => return Err(error),
        };
        self.trim(key);
        Ok(Some(read))
    }

    /// Returns where those of the records are stored that are parked.
    pub(crate) fn locate(&self, records: impl Iterator<Item = (u64, RecordId)>) -> ParkedLocations {
        let mut locations = ParkedLocations::default();
        for (index, (key, id)) in records.enumerate() {
            if let Some(queue) = self.queues.get(&key)
                && let Some(loaded) = queue.loaded.get(&id)
            {
                let (_, positions) = locations
                    .0
                    .entry(key)
                    .or_insert_with(|| (queue.stream.clone(), BTreeMap::new()));
                positions.insert(loaded.position, index);
            }
        }
        locations
    }

    /// Removes a record that is confirmed, durably dead-lettered or skipped. Returns whether it was
    /// parked.
    pub(crate) fn release(&mut self, key: u64, id: RecordId) -> bool {
        let queue = self.queues.get_mut(&key);
        if queue.and_then(|queue| queue.loaded.remove(&id)).is_none() {
            return false;
        }

        if self.buffer.forget_parked_replay(id.seq) {
            self.unpublished.finished_replays.push(id.seq);
        }
        self.unpublished.released.push(id.seq);
        self.trim(key);
        true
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

        let update = ParkedUpdate {
            oldest: oldest.map(|(seq, _)| seq),
            oldest_ms: oldest.map(|(_, ms)| ms),
            records: self.queues.values().map(ParkedQueue::len).sum(),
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
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Reads the records, and returns each with its index.
    pub(crate) async fn read(self) -> Result<Vec<(usize, ParkedRecord)>, ParkedReadError> {
        tokio::task::spawn_blocking(move || {
            let mut found = Vec::new();
            for (stream, mut positions) in self.0.into_values() {
                while let Some((&from, _)) = positions.first_key_value() {
                    let limit = LogReadLimit {
                        records: positions.len(),
                        bytes: 1 << 20,
                    };
                    for (position, record) in (from..).zip(stream.read(from, limit)?) {
                        found.extend(positions.remove(&position).map(|index| (index, record)));
                    }
                }
            }
            Ok(found)
        })
        .await?
    }
}
