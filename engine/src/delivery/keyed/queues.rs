//! A queue of records for each key.
//!
//! Taking a key's records makes it *busy* until they are settled or put back, so a key is in at most
//! one request (I4). A key can also be *held*, for earlier messages that are not in its queue.
//!
//! The messages of the records are a cache. A key that is *cold* keeps only references.

mod capacity;
mod parked;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use tokio::time::Instant;

use super::record::{BARRIERS, KEYLESS, KeyEra, QueuedRecord, RecordTicket, Trouble};
use crate::{plan::BatchPlan, primitives::limits::EngineLimits, storage::settled::RecordId};
use capacity::{QueueCapacity, Tally};

pub(super) use capacity::ReadAhead;

/// Messages are loaded ahead for queues that are this long, while there are at most this many keys.
const RUN_RECORDS_MIN: usize = 16;
const RUN_KEYS_MAX: usize = 16;

/// What keeps the next record out of the queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum QueueBlockage {
    /// All earlier records must be settled first.
    Order,
    /// The steps or keys were edited, so all earlier records must be settled, or parked and searched.
    Edit,
    /// It may have had the key of parked records before an edit, which a task is checking.
    Check,
    Capacity,
}

/// The most that one request takes.
#[derive(Clone, Copy)]
pub(super) struct RequestSize {
    pub(super) messages: usize,
    pub(super) bytes: usize,
    pub(super) keys: usize,
}

/// Which of the ready keys a request takes.
#[derive(Clone, Copy)]
pub(super) enum KeyChoice<'a> {
    /// Those after a fraction of them: with 0 it begins with the oldest, and with 1 with the newest.
    After(f64),
    /// Only these, in this order.
    Among(&'a VecDeque<u64>),
}

struct KeyQueue {
    waiting: VecDeque<QueuedRecord>,
    /// How many of the key's records are in a request.
    taken: usize,
    /// Set if the key is parked. These records follow the parked ones, and have yet to join them.
    tail: Option<Vec<QueuedRecord>>,
    /// Its records wait from this sequence number on.
    held_from: u64,
    is_cold: bool,
}

pub(super) struct KeyedQueues {
    /// Records that wait for a barrier, or for room in the queues.
    held: VecDeque<QueuedRecord>,
    queues: HashMap<u64, KeyQueue>,
    /// The keys that are not busy, by their first record.
    ready: BTreeMap<RecordId, u64>,
    /// That of the newest record in the queues.
    era: KeyEra,
    /// Whether the next era must wait until the queues are empty.
    is_fenced: bool,
    /// From this sequence number on, another version waits until the moves of parked keys are known.
    searched_from: u64,
    /// From this one on, each record waits for a check.
    unchecked_from: u64,
    holds: HashMap<u64, u64>,
    /// How many keys have records that wait for a hold.
    held_keys: usize,
    capacity: QueueCapacity,
}

impl KeyedQueues {
    pub(super) fn new(batch: &BatchPlan, limits: &EngineLimits) -> Self {
        Self {
            held: VecDeque::new(),
            queues: HashMap::new(),
            ready: BTreeMap::new(),
            era: KeyEra::default(),
            is_fenced: false,
            searched_from: u64::MAX,
            unchecked_from: u64::MAX,
            holds: HashMap::new(),
            held_keys: 0,
            capacity: QueueCapacity::new(batch, limits),
        }
    }

    /// Adapts the size of the queues to the memory budget, and to whether the sink takes records.
    pub(super) fn resize(&mut self, read_ahead: ReadAhead) {
        self.capacity.resize(read_ahead);
        self.admit();
    }

    /// Like [`Self::resize`], for a queue whose consumers hold some records. It looks past those.
    pub(super) fn resize_beyond(&mut self, held_records: usize, may_park: bool) {
        // I13: messages that can neither leave memory nor be parked must not hide all other keys.
        let has_spare = self.ready.is_empty() && !may_park;
        self.capacity.exempt(held_records, has_spare);
        self.resize(ReadAhead::Full);
    }

    pub(super) fn cache_limit(&self) -> Tally {
        self.capacity.cache_limit()
    }

    /// Drops the messages of the keys that cannot be sent now, and have waited since the given time.
    pub(super) fn cool(&mut self, waiting_since: Instant) {
        for queue in self.queues.values_mut() {
            let is_behind = queue
                .waiting
                .front()
                .is_some_and(|first| first.ticket.arrived <= waiting_since);
            if is_behind && queue.ready_id().is_none() {
                queue.is_cold = true;
                queue
                    .records()
                    .filter(|record| record.ticket.is_cached)
                    .for_each(|record| self.capacity.unload(record));
            }
        }
        self.admit();
    }

    /// Returns a key's next records if they are better loaded together: those of one of a few long queues,
    /// or the many parts of a message, each of which would run the steps on all (I9).
    pub(super) fn unloaded_run(&mut self, key: u64) -> &mut [QueuedRecord] {
        let keys = self.keys();
        let Some(KeyQueue { waiting, .. }) = self.queues.get_mut(&key) else {
            return &mut [];
        };
        let is_due = waiting
            .front()
            .zip(waiting.get(RUN_RECORDS_MIN))
            .is_some_and(|(first, later)| {
                first.message().is_none()
                    && (keys <= RUN_KEYS_MAX || first.ticket.id.seq == later.ticket.id.seq)
            });
        if !is_due {
            return &mut [];
        }

        let mut bytes = 0;
        let fitting = waiting.iter().take_while(|record| {
            bytes += record.ticket.bytes;
            bytes <= self.capacity.cache_limit().bytes / 4 / keys.max(4)
        });
        let count = fitting.count();
        &mut waiting.make_contiguous()[..count]
    }

    /// Drops all messages that can be loaded again.
    pub(super) fn unload_all(&mut self) {
        for record in self.queues.values_mut().flat_map(KeyQueue::records) {
            self.capacity.unload(record);
        }
        for record in &mut self.held {
            record.unload();
        }
    }

    /// Drops the message of a record that was taken, if it can be loaded again.
    pub(super) fn unload(&mut self, record: &mut QueuedRecord) {
        self.capacity.unload(record);
    }

    /// Frees the room that a key has for further records. I9: very many keys may be postponed.
    pub(super) fn shrink(&mut self, key: u64) {
        if let Some(queue) = self.queues.get_mut(&key).filter(|it| it.waiting.is_empty()) {
            queue.waiting.shrink_to_fit();
        }
    }

    /// Makes the records of some keys wait from a sequence number on, and releases all others.
    pub(super) fn hold(&mut self, holds: HashMap<u64, u64>) {
        let before = std::mem::replace(&mut self.holds, holds);
        let keys = before.keys().chain(self.holds.keys()).copied();
        let changed: Vec<u64> = keys
            .filter(|key| before.get(key) != self.holds.get(key))
            .collect();
        for key in changed {
            let held_from = self.holds.get(&key).copied().unwrap_or(u64::MAX);
            self.update(key, |queue| queue.held_from = held_from);
        }
    }

    /// Returns whether a key has records that wait for a hold.
    pub(super) fn has_held_key(&self) -> bool {
        self.held_keys > 0
    }

    pub(super) fn is_held(&self, key: u64) -> bool {
        self.queues.get(&key).is_some_and(KeyQueue::is_held)
    }

    pub(super) fn has_key(&self, key: u64) -> bool {
        self.queues.contains_key(&key)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub(super) fn keys(&self) -> usize {
        self.queues.len()
    }

    pub(super) fn all_keys(&self) -> impl Iterator<Item = u64> {
        self.queues.keys().copied()
    }

    /// Returns the edit that has accepted the newest record, or has been compared with it.
    pub(super) fn version(&self) -> u64 {
        self.era.version
    }

    /// Returns whether reading must pause, because the queues are full or a barrier is waiting.
    pub(super) fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }

    /// Returns the records of a key that are not in a request.
    pub(super) fn waiting(&self, key: u64) -> Option<&VecDeque<QueuedRecord>> {
        self.queues.get(&key).map(|queue| &queue.waiting)
    }

    /// Returns the records that could be sent now, beginning with the oldest key.
    pub(super) fn ready(&self) -> impl Iterator<Item = &QueuedRecord> {
        self.ready
            .values()
            .flat_map(|key| &self.queues[key].waiting)
    }

    pub(super) fn ready_keys(&self) -> impl Iterator<Item = u64> {
        self.ready.values().rev().copied()
    }

    pub(super) fn push(&mut self, record: QueuedRecord) {
        self.held.push_back(record);
        self.admit();
    }

    /// Takes the records for a request, in log order.
    pub(super) fn take(
        &mut self,
        size: RequestSize,
        choice: KeyChoice<'_>,
        is_blamed: impl Fn(u64) -> bool,
    ) -> Vec<QueuedRecord> {
        let goes_alone = |record: &QueuedRecord| {
            record.ticket.trouble != Trouble::None
                || record.ticket.is_isolated
                || is_blamed(record.ticket.key)
        };
        let mut records: Vec<QueuedRecord> = Vec::new();
        let mut bytes = 0;
        let mut conflicts = HashSet::new();

        for _ in 0..size.keys.min(size.messages) {
            let Some(key) = self.choose(choice) else {
                break;
            };

            let before = records.len();
            self.take_while(key, &mut records, |taken, record| {
                let fits = taken.first().is_none_or(|first| {
                    taken.len() < size.messages
                        && bytes + record.ticket.bytes <= size.bytes
                        && !goes_alone(first)
                        && !goes_alone(record)
                });
                let is_taken = fits
                    && record
                        .ticket
                        .conflict
                        .is_none_or(|conflict| conflicts.insert(conflict));
                if is_taken {
                    bytes += record.ticket.bytes;
                }
                is_taken
            });
            if records.len() == before {
                break;
            }
        }

        records.sort_unstable_by_key(|record| record.ticket.id);
        records
    }

    pub(super) fn choose(&self, choice: KeyChoice<'_>) -> Option<u64> {
        match choice {
            KeyChoice::After(fraction) => {
                let index = (self.ready.len().saturating_sub(1) as f64 * fraction) as usize;
                self.ready.values().nth(index).copied()
            }
            KeyChoice::Among(keys) => (keys.iter().copied())
                .find(|key| self.queues.get(key).and_then(KeyQueue::ready_id).is_some()),
        }
    }

    /// Returns the oldest ready key whose first record is not before the given one, with that record.
    pub(super) fn ready_from(&self, id: RecordId) -> Option<(RecordId, u64)> {
        self.ready.range(id..).next().map(|(id, key)| (*id, *key))
    }

    /// Returns the tickets of all records in the queues that are not in a request.
    pub(super) fn tickets(&self) -> impl Iterator<Item = &RecordTicket> {
        let queues = self.queues.values();
        queues
            .flat_map(|queue| queue.waiting.iter().chain(queue.tail.iter().flatten()))
            .map(|record| &record.ticket)
    }

    /// Returns where the version begins whose records wait for an edit.
    pub(super) fn waiting_version(&self) -> Option<u64> {
        let next = self.held.front()?;
        (self.blockage() == Some(QueueBlockage::Edit)).then_some(next.ticket.era.version)
    }

    /// Lets the records of that version join the earlier ones, whose keys it does not change.
    pub(super) fn continue_with(&mut self, version: u64) {
        self.era.version = version;
        self.admit();
    }

    /// Fills up a failed request with records that were already waiting at the given time: first
    /// those of its own keys, then those of ready keys.
    pub(super) fn take_along(
        &mut self,
        records: &mut Vec<QueuedRecord>,
        messages: usize,
        arrived_by: Instant,
    ) {
        let own_keys = records.iter().map(|record| record.ticket.key);
        let keys: Vec<u64> = own_keys
            .chain(self.ready.values().copied().take(messages))
            .collect();
        for key in keys {
            self.take_while(key, records, |taken, record| {
                taken.len() < messages
                    && record.ticket.arrived <= arrived_by
                    && !record.is_table_event()
            });
        }
        records.sort_unstable_by_key(|record| record.ticket.id);
    }

    /// Takes all waiting records below a sequence number, which will not be written.
    pub(super) fn take_below(&mut self, seq: u64) -> Vec<QueuedRecord> {
        let keys: Vec<u64> = self.queues.keys().copied().collect();
        let mut records = Vec::new();
        for key in keys {
            self.update(key, |queue| {
                let count = queue
                    .waiting
                    .partition_point(|record| record.ticket.id.seq < seq);
                queue.taken += count;
                records.extend(queue.waiting.drain(..count));
            });
        }
        records
    }

    /// Returns the last records that were taken from their keys.
    pub(super) fn put_back(&mut self, records: Vec<QueuedRecord>) {
        for record in records.into_iter().rev() {
            self.update(record.ticket.key, |queue| {
                queue.taken -= 1;
                queue.waiting.push_front(record);
            });
        }
    }

    /// Forgets a record that was taken and is now settled.
    pub(super) fn settle(&mut self, ticket: &RecordTicket, was_parked: bool) {
        if !was_parked {
            self.discount(ticket);
        }
        self.update(ticket.key, |queue| queue.taken -= 1);
        self.admit();
    }

    /// Adds a key's next records to those taken, for as long as they are accepted.
    pub(super) fn take_while(
        &mut self,
        key: u64,
        taken: &mut Vec<QueuedRecord>,
        mut accepts: impl FnMut(&[QueuedRecord], &QueuedRecord) -> bool,
    ) {
        self.update(key, |queue| {
            while let Some(record) = queue.waiting.pop_front_if(|record| {
                record.ticket.id.seq < queue.held_from && accepts(taken, record)
            }) {
                queue.taken += 1;
                taken.push(record);
            }
        });
    }

    /// Returns why reading must pause, if it must.
    pub(super) fn blockage(&self) -> Option<QueueBlockage> {
        let next = self.held.front().filter(|_| !self.is_empty())?.ticket;
        let is_edited = next.era.version != self.era.version;

        // I4: a barrier waits for all earlier records, and all later ones wait for it. So do events
        // that lack their key, and an edit whose effect on the parked keys is unknown.
        if self.queues.contains_key(&BARRIERS) != (next.key == BARRIERS)
            || next.era.lacks_key != self.era.lacks_key
            || (is_edited && self.is_fenced)
        {
            Some(QueueBlockage::Order)
        } else if is_edited
            && (self.capacity.unparked().records > 0 || next.id.seq >= self.searched_from)
        {
            Some(QueueBlockage::Edit)
        } else if next.id.seq >= self.unchecked_from {
            Some(QueueBlockage::Check)
        } else {
            // The parts of a message are in memory anyway, and are better parked together.
            (self.capacity.is_full() && next.id.part == 0).then_some(QueueBlockage::Capacity)
        }
    }

    pub(super) fn is_out_of_spare_memory(&self) -> bool {
        self.capacity.is_out_of_spare_memory()
    }

    /// Returns whether records of other keys wait for nothing but this one's, and no limit is the cause.
    pub(super) fn is_only_obstacle(&self, ticket: &RecordTicket) -> bool {
        let has_key = |ticket: &RecordTicket| ![KEYLESS, BARRIERS].contains(&ticket.key);
        self.keys() == 1
            && self.blockage() == Some(QueueBlockage::Order)
            && (has_key(ticket) || self.held.iter().any(|next| has_key(&next.ticket)))
    }

    pub(super) fn admit(&mut self) {
        while let Some(mut record) = self.next_admitted() {
            self.is_fenced &= !self.is_empty();
            self.era = record.ticket.era;
            if self
                .queues
                .get(&record.ticket.key)
                .is_some_and(|queue| queue.is_cold)
            {
                record.unload();
            }
            self.capacity.add(&mut record);
            self.update(record.ticket.key, |queue| match &mut queue.tail {
                Some(tail) => tail.push(record),
                None => queue.waiting.push_back(record),
            });
        }
    }

    fn next_admitted(&mut self) -> Option<QueuedRecord> {
        match self.blockage() {
            None => self.held.pop_front(),
            Some(QueueBlockage::Capacity) => self.held.pop_front_if(|_| self.capacity.borrow()),
            Some(_) => None,
        }
    }

    /// Changes a key's queue, and keeps the index of ready keys in step.
    fn update(&mut self, key: u64, change: impl FnOnce(&mut KeyQueue)) {
        let queue = self.queues.entry(key).or_insert_with(|| KeyQueue {
            // Most keys have a single record.
            waiting: VecDeque::with_capacity(1),
            taken: 0,
            tail: None,
            held_from: self.holds.get(&key).copied().unwrap_or(u64::MAX),
            is_cold: false,
        });
        let before = queue.ready_id();
        self.held_keys -= usize::from(queue.is_held());
        change(queue);
        self.held_keys += usize::from(queue.is_held());
        let after = queue.ready_id();

        if queue.taken == 0 && queue.waiting.is_empty() && queue.tail.is_none() {
            self.queues.remove(&key);
        }
        if before != after {
            if let Some(id) = before {
                self.ready.remove(&id);
            }
            self.ready.extend(after.map(|id| (id, key)));
        }
    }
}

impl KeyQueue {
    fn records(&mut self) -> impl Iterator<Item = &mut QueuedRecord> {
        self.waiting
            .iter_mut()
            .chain(self.tail.iter_mut().flatten())
    }

    fn is_held(&self) -> bool {
        self.waiting
            .front()
            .is_some_and(|first| first.ticket.id.seq >= self.held_from)
    }

    fn ready_id(&self) -> Option<RecordId> {
        self.waiting
            .front()
            .filter(|_| self.taken == 0 && !self.is_held())
            .map(|record| record.ticket.id)
    }
}
