//! The queues of parked keys. Such a queue has its first few records, and a *tail* of the newest ones.
//! Those in between are only on disk.

use std::mem;

use tokio::time::Instant;

use super::{BARRIERS, KeyEra, KeyedQueues, QueuedRecord, RecordTicket};
use crate::delivery::keyed::parking::KeyLoad;

impl KeyedQueues {
    /// Adds a key that an earlier run has parked.
    pub(in crate::delivery::keyed) fn restore(&mut self, key: u64) {
        self.update(key, |queue| queue.tail = Some(Vec::new()));
    }

    /// Sets whether the restored records are events that lack their key.
    pub(in crate::delivery::keyed) fn resume(&mut self, lacks_key: bool) {
        self.era = KeyEra {
            version: u64::MAX,
            lacks_key,
        };
    }

    /// Makes the records of the next era wait for the parked ones too.
    pub(in crate::delivery::keyed) fn fence(&mut self) {
        self.is_fenced = true;
    }

    /// Sets from which sequence number on the records of another version wait for a search.
    pub(in crate::delivery::keyed) fn await_search(&mut self, from: Option<u64>) {
        self.searched_from = from.unwrap_or(u64::MAX);
        self.admit();
    }

    /// Sets from which sequence number on all records wait for a check.
    pub(in crate::delivery::keyed) fn await_check(&mut self, from: Option<u64>) {
        self.unchecked_from = from.unwrap_or(u64::MAX);
    }

    /// Returns the tickets of the records that have yet to enter the queues.
    pub(in crate::delivery::keyed) fn unadmitted(
        &mut self,
    ) -> impl Iterator<Item = &mut RecordTicket> {
        self.held.iter_mut().map(|record| &mut record.ticket)
    }

    pub(in crate::delivery::keyed) fn is_fenced(&self) -> bool {
        self.is_fenced
    }

    /// Returns whether new records can be told from all that are here by their keys.
    pub(in crate::delivery::keyed) fn are_keys_comparable(&self) -> bool {
        !self.is_fenced && !self.era.lacks_key && !self.is_holding() && !self.has_key(BARRIERS)
    }

    /// Marks a key as parked, and removes its records that are neither on disk nor in a request.
    pub(in crate::delivery::keyed) fn take_unparked(
        &mut self,
        key: u64,
        is_on_disk: impl Fn(&RecordTicket) -> bool,
    ) -> Vec<QueuedRecord> {
        let mut records = Vec::new();
        self.update(key, |queue| {
            let loaded = queue
                .waiting
                .partition_point(|record| is_on_disk(&record.ticket));
            records.extend(queue.waiting.drain(loaded..));
            queue.waiting.shrink_to_fit();
            records.extend(mem::take(queue.tail.get_or_insert_default()));
        });
        records
    }

    /// Returns such a record, which could not be parked.
    pub(in crate::delivery::keyed) fn return_unparked(&mut self, record: QueuedRecord) {
        self.update(record.ticket.key, |queue| {
            queue.tail.get_or_insert_default().push(record);
        });
    }

    /// Frees a record's share of the limits.
    pub(in crate::delivery::keyed) fn discount(&mut self, ticket: &RecordTicket) {
        self.capacity.remove(ticket);
    }

    pub(in crate::delivery::keyed) fn push_loaded(&mut self, record: QueuedRecord) {
        self.update(record.ticket.key, |queue| queue.waiting.push_back(record));
    }

    /// Lets a key continue with its tail, because it has nothing left on disk.
    pub(in crate::delivery::keyed) fn unpark(&mut self, key: u64) {
        self.update(key, |queue| {
            queue.waiting.extend(queue.tail.take().unwrap_or_default());
        });
    }

    pub(in crate::delivery::keyed) fn first_of_tail(&self, key: u64) -> Option<&RecordTicket> {
        let tail = self.queues.get(&key)?.tail.as_ref()?;
        tail.first().map(|record| &record.ticket)
    }

    /// Describes the keys that are not parked. Those that are held count as stuck.
    pub(in crate::delivery::keyed) fn loads(&self, now: Instant) -> impl Iterator<Item = KeyLoad> {
        let total = self.capacity.unparked();
        let unparked = self.queues.iter().filter(|(_, queue)| queue.tail.is_none());
        unparked.map(move |(key, queue)| {
            let bytes: usize = queue.waiting.iter().map(|record| record.ticket.bytes).sum();
            let of_bytes = bytes as f64 / total.bytes.max(1) as f64;
            let of_records =
                (queue.waiting.len() + queue.taken) as f64 / total.records.max(1) as f64;
            let waited = queue
                .waiting
                .front()
                .map(|first| now - first.ticket.arrived);
            KeyLoad {
                key: *key,
                share: of_bytes.max(of_records),
                waited: waited.unwrap_or_default(),
                stuck_for: waited.filter(|_| queue.is_held()),
            }
        })
    }
}
