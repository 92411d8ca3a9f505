//! A queue of records for each key.
//!
//! Taking a key's records makes it *busy* until they are settled or put back, so a key is in at most
//! one request (I4).

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

use hermod_sdk::SinkRecord;
use tokio::time::Instant;

use super::window::RecordId;
use crate::plan::BatchPlan;

/// The queue of the messages that have no key.
pub(super) const KEYLESS: u64 = 0;

/// The queue of the barriers. It never exists together with another.
pub(super) const BARRIERS: u64 = 1;

/// The most records and bytes that wait or are in flight (I9).
const RECORDS_MAX: usize = 16_384;
const BYTES_MAX: usize = 16 << 20;

/// The limits are raised for large batches, so that this many can be in flight.
const BATCHES_IN_FLIGHT: usize = 4;

/// What the queues know about a record.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordTicket {
    pub(super) id: RecordId,
    pub(super) key: u64,
    pub(super) bytes: usize,
    pub(super) arrived: Instant,
    /// Records with the same value must not share a batch, because the sink may accept the later
    /// one alone.
    pub(super) conflict: Option<u64>,
    /// Whether it was in a batch that keeps crashing the process.
    pub(super) is_isolated: bool,
    /// Whether it was in a batch that an operator chose to evict a message from.
    pub(super) is_chosen: bool,
}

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
        self.ticket.is_isolated || self.is_table_event()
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
}

pub(super) struct KeyedQueues {
    /// Records that wait for a barrier, or for room in the queues.
    held: VecDeque<QueuedRecord>,
    queues: HashMap<u64, KeyQueue>,
    /// The keys that are not busy, by their first record.
    ready: BTreeMap<RecordId, u64>,
    records: usize,
    bytes: usize,
    records_max: usize,
    bytes_max: usize,
}

impl KeyedQueues {
    pub(super) fn new(batch: &BatchPlan) -> Self {
        Self {
            held: VecDeque::new(),
            queues: HashMap::new(),
            ready: BTreeMap::new(),
            records: 0,
            bytes: 0,
            records_max: RECORDS_MAX.max(batch.messages.saturating_mul(BATCHES_IN_FLIGHT)),
            bytes_max: BYTES_MAX.max(batch.bytes.saturating_mul(BATCHES_IN_FLIGHT)),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records == 0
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

    pub(super) fn push(&mut self, record: QueuedRecord) {
        self.held.push_back(record);
        self.admit();
    }

    /// Takes the records for a request, in log order. It begins with the oldest ready key, or else
    /// with the newest.
    pub(super) fn take(&mut self, size: RequestSize, from_oldest: bool) -> Vec<QueuedRecord> {
        let mut records: Vec<QueuedRecord> = Vec::new();
        let mut bytes = 0;
        let mut conflicts = HashSet::new();

        for _ in 0..size.keys.min(size.messages) {
            let next = if from_oldest {
                self.ready.first_key_value()
            } else {
                self.ready.last_key_value()
            };
            let Some((_, &key)) = next else { break };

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
    pub(super) fn settle(&mut self, ticket: &RecordTicket) {
        self.records -= 1;
        self.bytes -= ticket.bytes;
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

    /// I4: a barrier waits for all earlier records, and all later ones wait for it.
    fn admit(&mut self) {
        while self.records < self.records_max && self.bytes < self.bytes_max {
            let is_empty = self.is_empty();
            let is_in_barrier = self.queues.contains_key(&BARRIERS);
            let next = self.held.pop_front_if(|record| {
                is_empty || is_in_barrier == (record.ticket.key == BARRIERS)
            });
            let Some(record) = next else { return };

            self.records += 1;
            self.bytes += record.ticket.bytes;
            self.update(record.ticket.key, |queue| queue.waiting.push_back(record));
        }
    }

    /// Changes a key's queue, and keeps the index of ready keys in step.
    fn update(&mut self, key: u64, change: impl FnOnce(&mut KeyQueue)) {
        let queue = self.queues.entry(key).or_insert_with(|| KeyQueue {
            // Most keys have a single record, and a record is large.
            waiting: VecDeque::with_capacity(1),
            taken: 0,
        });
        let before = queue.ready_id();
        change(queue);
        let after = queue.ready_id();

        if queue.taken == 0 && queue.waiting.is_empty() {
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
