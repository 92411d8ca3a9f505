//! What memory holds of one parked key.

use std::{collections::BTreeMap, ops::Range};

use super::ParkedStream;
use crate::storage::{parked::ParkedRecord, settled::RecordId};

#[derive(Clone)]
pub(super) struct ParkedQueue {
    pub(super) stream: ParkedStream,
    pub(super) definition: u64,
    pub(super) backlog_update: u64,
    /// The outputs that are being delivered, and the number of records that they belong to.
    pub(super) loaded: BTreeMap<RecordId, LoadedRecord>,
    loaded_records: u64,
    /// The positions of the records that follow.
    pub(super) unread: Range<u64>,
    pub(super) last: RecordId,
    /// The first record's sequence number and ingest time. While none is loaded, those of an earlier one.
    pub(super) oldest_seq: u64,
    pub(super) oldest_ms: i64,
}

#[derive(Clone, Copy)]
pub(super) struct LoadedRecord {
    pub(super) position: u64,
    parts: usize,
    ingest_time_ms: i64,
}

impl ParkedQueue {
    pub(super) fn new(stream: ParkedStream, unread: Range<u64>, first: &ParkedRecord) -> Self {
        Self {
            stream,
            definition: first.definition,
            backlog_update: first.backlog_update,
            loaded: BTreeMap::new(),
            loaded_records: 0,
            unread,
            last: first.id(),
            oldest_seq: first.seq,
            oldest_ms: first.ingest_time_ms(),
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.loaded_records + self.unread.end - self.unread.start
    }

    /// Moves past the first unread record. Returns whether it has outputs, which are then loaded.
    pub(super) fn pass(
        &mut self,
        record: &ParkedRecord,
        ids: impl Iterator<Item = RecordId>,
    ) -> bool {
        let loaded = LoadedRecord {
            position: self.unread.start,
            parts: record.parts.len(),
            ingest_time_ms: record.ingest_time_ms(),
        };
        let before = self.loaded.len();
        self.loaded.extend(ids.map(|id| (id, loaded)));
        self.unread.start += 1;

        let has_outputs = self.loaded.len() > before;
        self.loaded_records += u64::from(has_outputs);
        has_outputs
    }

    /// Removes a loaded output, and returns the number of its record's parts if it was the last, or else 0.
    pub(super) fn release(&mut self, id: RecordId) -> Option<usize> {
        let LoadedRecord {
            position, parts, ..
        } = self.loaded.remove(&id)?;
        let neighbors = [
            self.loaded.range(..id).next_back(),
            self.loaded.range(id..).next(),
        ];
        let was_last = neighbors
            .iter()
            .flatten()
            .all(|(_, other)| other.position != position);
        self.loaded_records -= u64::from(was_last);
        Some(if was_last { parts } else { 0 })
    }

    /// Notes which record is now the oldest, and returns its position.
    pub(super) fn advance_head(&mut self) -> u64 {
        let Some((id, first)) = self.loaded.first_key_value() else {
            return self.unread.start;
        };
        self.oldest_seq = id.seq;
        self.oldest_ms = first.ingest_time_ms;
        first.position
    }
}
