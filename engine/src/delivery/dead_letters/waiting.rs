//! Remembers which messages ahead of a sink's cursor are already waiting behind a dead letter.
//!
//! They are dead-lettered before the rest of their batch is written, which can take as long as an
//! outage. After a restart in between, they would otherwise be queued and delivered twice.

use std::collections::HashMap;

use hermod_sdk::{SinkRecord, Text, fingerprint};
use hermod_wal::{Batch, Log};

use crate::{
    primitives::mutex::Mutex,
    storage::{cursor::StoredCursor, epoch, keys, settled::SettledRanges},
};

/// A record's sequence number, and a hash of what tells it from others with that number.
pub(super) type WaitingId = (u64, u64);

/// Maximum number of IDs per register.
const REGISTER_IDS: usize = 2048;

pub(super) struct WaitingRecords {
    log: Log,
    stream: Text,
    prefix: String,
    cursor_name: String,
    settled_name: String,
    epoch: u64,
    /// How often earlier runs dead-lettered each record that this run has yet to read.
    earlier: Mutex<HashMap<WaitingId, u32>>,
}

impl WaitingRecords {
    pub(super) fn load(log: &Log, scope: &str, sink: &str, stream: Text) -> Self {
        let prefix = format!("{}{sink}/", keys::waiting(scope));
        let mut earlier = HashMap::new();
        for (_, value) in log.registers(&prefix) {
            for id in decode(&value) {
                *earlier.entry(id).or_default() += 1;
            }
        }
        Self {
            log: log.clone(),
            stream,
            prefix,
            cursor_name: keys::cursor(scope, sink),
            settled_name: keys::settled(scope, sink),
            epoch: epoch::latest(log, scope),
            earlier: Mutex::new(earlier),
        }
    }

    pub(super) fn id_of(&self, record: &SinkRecord) -> WaitingId {
        let message = &record.message;
        let key = message.key.as_deref().unwrap_or_default();
        let parts = [self.stream.as_bytes(), message.id.as_bytes(), key];
        (record.seq, fingerprint(&parts.join(&0)))
    }

    /// Returns whether an earlier run left any records.
    pub(super) fn has_earlier(&self) -> bool {
        !self.earlier.lock().is_empty()
    }

    /// Returns whether an earlier run has dead-lettered a record, which must then be skipped.
    pub(super) fn take_earlier(&self, record: &SinkRecord) -> bool {
        let id = self.id_of(record);
        let mut earlier = self.earlier.lock();
        let Some(count) = earlier.remove(&id) else {
            return false;
        };
        if count > 1 {
            earlier.insert(id, count - 1);
        }
        true
    }

    /// Adds records to the batch that dead-letters them (I3), and removes those that are checkpointed.
    pub(super) fn record(&self, ids: &[WaitingId], batch: &mut Batch) {
        let cursor = self.log.register(&self.cursor_name);
        let cursor = cursor.and_then(|bytes| StoredCursor::from_bytes(&bytes));
        let next = cursor.map_or(0, |cursor| cursor.next);
        let settled = self
            .log
            .register(&self.settled_name)
            .and_then(|bytes| {
                SettledRanges::decode(&bytes, &self.stream, self.epoch, &(next..u64::MAX))
            })
            .unwrap_or_default();

        for (name, value) in self.log.registers(&self.prefix) {
            if decode(&value).all(|(seq, _)| seq < next || settled.contains(seq)) {
                batch.unset(&name);
            }
        }
        for ids in ids.chunks(REGISTER_IDS) {
            let words = ids.iter().flat_map(|(seq, hash)| [seq, hash]);
            let value: Vec<u8> = words.flat_map(|word| word.to_le_bytes()).collect();
            let name = format!("{}{:016x}", self.prefix, fingerprint(&value));
            batch.set(&name, &value);
        }
    }
}

fn decode(value: &[u8]) -> impl Iterator<Item = WaitingId> {
    let (words, _) = value.as_chunks::<8>();
    let (pairs, _) = words.as_chunks::<2>();
    let decode = |[seq, hash]: &[[u8; 8]; 2]| (u64::from_le_bytes(*seq), u64::from_le_bytes(*hash));
    pairs.iter().map(decode)
}
