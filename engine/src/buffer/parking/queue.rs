//! What memory holds of one parked key.

use std::{collections::BTreeMap, ops::Range};

use super::ParkedStream;
use crate::{
    buffer::FileBuffer,
    storage::{parked::ParkedRecord, settled::RecordId},
};

#[derive(Clone)]
pub(super) struct ParkedQueue {
    pub(super) stream: ParkedStream,
    pub(super) definition: u64,
    pub(super) backlog_update: u64,
    /// The records that are being delivered.
    pub(super) loaded: BTreeMap<RecordId, LoadedRecord>,
    /// The positions of those that follow.
    pub(super) unread: Range<u64>,
    pub(super) last: RecordId,
    /// The first record's sequence number and ingest time. While none is loaded, those of an earlier one.
    pub(super) oldest_seq: u64,
    pub(super) oldest_ms: i64,
}

#[derive(Clone, Copy)]
pub(super) struct LoadedRecord {
    pub(super) position: u64,
    ingest_time_ms: i64,
}

impl ParkedQueue {
    pub(super) fn new(stream: ParkedStream, unread: Range<u64>, first: &ParkedRecord) -> Self {
        Self {
            stream,
            definition: first.definition,
            backlog_update: first.backlog_update,
            loaded: BTreeMap::new(),
            unread,
            last: first.id,
            oldest_seq: first.id.seq,
            oldest_ms: first.message.ingest_time_ms,
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.loaded.len() as u64 + self.unread.end - self.unread.start
    }

    /// Moves past the first unread record, and keeps it as loaded if it is given.
    pub(super) fn pass(&mut self, record: Option<&ParkedRecord>, buffer: &FileBuffer) {
        if let Some(record) = record {
            let loaded = LoadedRecord {
                position: self.unread.start,
                ingest_time_ms: record.message.ingest_time_ms,
            };
            self.loaded.insert(record.id, loaded);
            if let Some(origin) = record.replay_of {
                buffer.remember_parked_replay(record.id.seq, origin);
            }
        }
        self.unread.start += 1;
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
