//! A queue of records for each key.
//!
//! Taking a key's records makes it *busy* until they are settled or put back, so a key is in at most
//! one request (I4).

mod parked;

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use hermod_sdk::{SinkRecord, internal::MemoryBudget};
use tokio::time::Instant;

use crate::{plan::BatchPlan, primitives::limits::EngineLimits, storage::settled::RecordId};

/// The queue of the messages that have no key.
pub(super) const KEYLESS: u64 = 0;

/// The queue of the barriers. It never exists together with another.
pub(super) const BARRIERS: u64 = 1;

/// The limits are raised for large batches, so that this many can be in flight.
const BATCHES_IN_FLIGHT: usize = 4;

/// The size of the queues while no request succeeds. The backlog then waits on disk (I9).
const STALLED_BYTES_MAX: usize = 256 << 10;

/// Stalled queues hold this many large records, because that limits how many new keys are tried per second.
const STALLED_RECORDS_MIN: usize = 4;

/// What the queues know about a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordTicket {
    pub(super) id: RecordId,
    pub(super) key: u64,
    pub(super) era: KeyEra,
    pub(super) bytes: usize,
    pub(super) arrived: Instant,
    /// Records with the same value must not share a batch, because the sink may accept the later
    /// one alone.
    pub(super) conflict: Option<u64>,
    /// Whether it was in a batch that keeps crashing the process.
    pub(super) is_isolated: bool,
    /// Whether it was in a batch that an operator chose to evict a message from.
    pub(super) is_chosen: bool,
    /// Whether it failed by itself in an earlier run.
    pub(super) is_blamed: bool,
}

/// What a record's key was computed from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyEra {
    /// Identifies the settings that define the key.
    pub(super) definition: u64,
    /// The first sequence number of the graph version. Another version may give a message another key.
    pub(super) version: u64,
}

/// What keeps the next record out of the queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum QueueBlockage {
    /// All earlier records must be settled first.
    Order,
    /// The steps were edited, so all earlier records must be settled or parked.
    Edit,
    Capacity,
}

/// The message of a parked record is empty, except while a task has it.
#[derive(Clone)]
pub(super) struct QueuedRecord {
    pub(super) ticket: RecordTicket,
    pub(super) record: SinkRecord,
    pub(super) rejections: u32,
}

impl QueuedRecord {
    pub(super) fn is_table_event(&self) -> bool {
        self.record.message.table_event().is_some()
    }

    fn goes_alone(&self) -> bool {
        self.ticket.is_isolated || self.ticket.is_blamed || self.is_table_event()
    }
}

/// The most that one request takes.
#[derive(Clone, Copy)]
pub(super) struct RequestSize {
    pub(super) messages: usize,
    pub(super) bytes: usize,
    pub(super) keys: usize,
}

struct KeyQueue {
    waiting: VecDeque<QueuedRecord>,
    /// How many of the key's records are in a request.
    taken: usize,
    /// Set if the key is parked. These records follow the parked ones, and have yet to join them.
    tail: Option<Vec<QueuedRecord>>,
}

pub(super) struct KeyedQueues {
    /// Records that wait for a barrier, or for room in the queues.
    held: VecDeque<QueuedRecord>,
    queues: HashMap<u64, KeyQueue>,
    /// The keys that are not busy, by their first record.
    ready: BTreeMap<RecordId, u64>,
    /// That of the newest record in the queues.
    era: KeyEra,
    /// The number and size of the records that are not parked.
    records: usize,
    bytes: usize,
    pub(super) records_max: usize,
    pub(super) bytes_max: usize,
    /// What `bytes_max` is unless memory is short or the sink is failing.
    usual_bytes_max: usize,
}

impl KeyedQueues {
    pub(super) fn new(batch: &BatchPlan, limits: &EngineLimits) -> Self {
        let bytes_max = limits
            .window_bytes
            .max(batch.bytes.saturating_mul(BATCHES_IN_FLIGHT));
        Self {
            held: VecDeque::new(),
            queues: HashMap::new(),
            ready: BTreeMap::new(),
            era: KeyEra::default(),
            records: 0,
            bytes: 0,
            records_max: limits
                .window_records
                .max(batch.messages.saturating_mul(BATCHES_IN_FLIGHT)),
            bytes_max,
            usual_bytes_max: bytes_max,
        }
    }

    /// Adapts the size of the queues to the memory budget, and to whether the sink takes records.
    pub(super) fn resize(&mut self, is_stalled: bool) {
        self.bytes_max = MemoryBudget::share(self.usual_bytes_max);
        if is_stalled {
            let record_bytes = self.bytes / self.records.max(1);
            let stalled_bytes = STALLED_BYTES_MAX.max(record_bytes * STALLED_RECORDS_MIN);
            self.bytes_max = self.bytes_max.min(stalled_bytes);
        }
        self.admit();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub(super) fn keys(&self) -> usize {
        self.queues.len()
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

    /// Takes the records for a request, in log order. It passes over a fraction of the ready keys:
    /// with 0 it begins with the oldest, and with 1 with the newest.
    pub(super) fn take(&mut self, size: RequestSize, passed_over: f64) -> Vec<QueuedRecord> {
        let mut records: Vec<QueuedRecord> = Vec::new();
        let mut bytes = 0;
        let mut conflicts = HashSet::new();

        for _ in 0..size.keys.min(size.messages) {
            let index = (self.ready.len().saturating_sub(1) as f64 * passed_over) as usize;
            let Some(&key) = self.ready.values().nth(index) else {
                break;
            };

            let before = records.len();
            self.take_while(key, &mut records, |taken, record| {
                let fits = taken.first().is_none_or(|first| {
                    taken.len() < size.messages
                        && bytes + record.ticket.bytes <= size.bytes
                        && !first.goes_alone()
                        && !record.goes_alone()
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

    /// Takes one record, if it is the first of a ready key.
    pub(super) fn take_ready(&mut self, id: RecordId) -> Option<Vec<QueuedRecord>> {
        let key = *self.ready.get(&id)?;
        let mut records = Vec::new();
        self.take_while(key, &mut records, |taken, _| taken.is_empty());
        Some(records)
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
            self.take_while(key, &mut records, |_, record| record.ticket.id.seq < seq);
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

    fn take_while(
        &mut self,
        key: u64,
        taken: &mut Vec<QueuedRecord>,
        mut accepts: impl FnMut(&[QueuedRecord], &QueuedRecord) -> bool,
    ) {
        self.update(key, |queue| {
            while let Some(record) = queue.waiting.pop_front_if(|record| accepts(taken, record)) {
                queue.taken += 1;
                taken.push(record);
            }
        });
    }

    /// Returns why reading must pause, if it must.
    pub(super) fn blockage(&self) -> Option<QueueBlockage> {
        let next = self.held.front().filter(|_| !self.is_empty())?.ticket;
        let is_edited = next.era.version != self.era.version;

        // I4: a barrier waits for all earlier records, and all later ones wait for it. So does a new
        // definition of the key, and an edit that may have given keys to messages that had none.
        if self.queues.contains_key(&BARRIERS) != (next.key == BARRIERS)
            || next.era.definition != self.era.definition
            || (is_edited && self.queues.contains_key(&KEYLESS))
        {
            Some(QueueBlockage::Order)
        } else if is_edited && self.records > 0 {
            Some(QueueBlockage::Edit)
        } else {
            (self.records >= self.records_max || self.bytes >= self.bytes_max)
                .then_some(QueueBlockage::Capacity)
        }
    }

    /// Returns whether records of other keys wait for nothing but this one's, and no limit is the cause.
    pub(super) fn is_only_obstacle(&self, ticket: &RecordTicket) -> bool {
        let has_key = |ticket: &RecordTicket| ![KEYLESS, BARRIERS].contains(&ticket.key);
        self.keys() == 1
            && self.blockage() == Some(QueueBlockage::Order)
            && (has_key(ticket) || self.held.iter().any(|next| has_key(&next.ticket)))
    }

    pub(super) fn admit(&mut self) {
        while self.blockage().is_none()
            && let Some(record) = self.held.pop_front()
        {
            self.era = record.ticket.era;
            self.records += 1;
            self.bytes += record.ticket.bytes;
            self.update(record.ticket.key, |queue| match &mut queue.tail {
                Some(tail) => tail.push(record),
                None => queue.waiting.push_back(record),
            });
        }
    }

    /// Changes a key's queue, and keeps the index of ready keys in step.
    fn update(&mut self, key: u64, change: impl FnOnce(&mut KeyQueue)) {
        let queue = self.queues.entry(key).or_insert_with(|| KeyQueue {
            // Most keys have a single record, and a record is large.
            waiting: VecDeque::with_capacity(1),
            taken: 0,
            tail: None,
        });
        let before = queue.ready_id();
        change(queue);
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
    fn ready_id(&self) -> Option<RecordId> {
        self.waiting
            .front()
            .filter(|_| self.taken == 0)
            .map(|record| record.ticket.id)
    }
}
