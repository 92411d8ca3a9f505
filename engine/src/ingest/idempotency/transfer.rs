//! Moves the idempotency keys in a former owner's log to the workflow's current owner.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use hermod_wal::{Log, StreamId};

use super::{
    IdempotencyStore, KeyLookupError, RUN_KEYS_MAX, RecentKey,
    maintenance::RECORD_KEYS,
    records::{self, ENTRY_BYTES, KeyEntry, KeyStorageError},
    run,
};
use crate::{
    buffer::migration::MigrationError,
    primitives::clock,
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};

/// Approximate number of keys that are sent at a time.
const CHUNK_KEYS: usize = 8192;

/// Size of the hash map at which adoption waits for maintenance. It leaves room for new requests.
const RECENT_KEYS_MAX: usize = 2 * RUN_KEYS_MAX as usize;

const WAIT_INTERVAL: Duration = Duration::from_millis(20);
const WAIT_MAX: Duration = Duration::from_secs(3);

impl From<KeyStorageError> for MigrationError {
    fn from(error: KeyStorageError) -> Self {
        Self::Source(error.to_string())
    }
}

/// The records that hold a stopped workflow's keys.
#[derive(PartialEq, Eq)]
pub(crate) struct StoredKeys {
    workflow: String,
    /// Oldest first, which is the order in which their new owner evicts them.
    ranges: Vec<(StreamId, Range<u64>)>,
}

impl StoredKeys {
    pub(crate) fn find(log: &Log, workflow: &str) -> Result<Self, KeyStorageError> {
        let [new_keys, packed_keys, runs] =
            keys::key_streams(workflow).map(|name| log.find_stream(&name));
        let mut ranges = Vec::new();
        if let Some((stream, manifest)) = runs.zip(log.register(&keys::key_manifest(workflow))) {
            let (_, extents) = run::decode_manifest(&manifest)?;
            let pages = |extent: run::RunExtent| extent.first..extent.index_records().start;
            ranges.extend(extents.into_iter().map(|extent| (stream, pages(extent))));
        }
        let recent = [packed_keys, new_keys].into_iter().flatten();
        ranges.extend(recent.map(|stream| (stream, records::durable_range(log, stream))));
        let workflow = workflow.to_owned();
        Ok(Self { workflow, ranges })
    }

    /// Passes the keys to `store`, as records for [`IdempotencyStore::adopt`].
    pub(crate) async fn send<F: Future<Output = Result<(), MigrationError>>>(
        &self,
        log: &Log,
        store: impl Fn(Bytes) -> F,
    ) -> Result<(), MigrationError> {
        for (stream, range) in &self.ranges {
            let mut from = range.start;
            while from < range.end {
                let (log, stream, rest) = (log.clone(), *stream, from..range.end);
                let read = move || records::read_range(&log, stream, rest, CHUNK_KEYS);
                let (entries, next) = records::blocking(read).await?;
                if entries.is_empty() {
                    break;
                }
                let mut record = Vec::with_capacity(1 + entries.len() * ENTRY_BYTES);
                records::encode(&entries, &mut record);
                store(record.into()).await?;
                from = next.0;
            }
        }
        Ok(())
    }

    pub(crate) async fn remove(&self, log: &DataLog) -> Result<(), LogError> {
        let names = keys::key_streams(&self.workflow);
        let streams = names.map(|name| log.log().find_stream(&name));
        if streams.iter().all(Option::is_none) {
            return Ok(());
        }
        let removal = log.write_reserved(|batch| {
            for stream in streams.iter().flatten() {
                batch.remove(*stream);
            }
            batch.unset(&keys::key_manifest(&self.workflow));
        });
        removal.await
    }
}

impl IdempotencyStore {
    /// Stores the keys of a former owner, except those that have expired or are already stored.
    pub(crate) async fn adopt(&self, record: &Bytes) -> Result<(), KeyLookupError> {
        let mut entries = records::decode(record).map_err(KeyStorageError::from)?;
        let has_room = async {
            self.loaded.cancelled().await;
            while self.state.lock().recent.len() >= RECENT_KEYS_MAX {
                tokio::time::sleep(WAIT_INTERVAL).await;
            }
        };
        let has_room = tokio::time::timeout(WAIT_MAX, has_room).await;
        has_room.map_err(|_| KeyLookupError::Overloaded)?;
        let expired_until = self.expired_until(clock::now_ms());
        let runs = {
            let state = self.state.lock();
            entries.retain(|entry| {
                entry.time_ms > expired_until && !state.recent.contains_key(&entry.fingerprint)
            });
            state.runs.clone()
        };
        entries.retain(|entry| !runs.iter().any(|run| run.may_contain(entry.fingerprint)));
        for entries in entries.chunks(self.batch_bytes() / ENTRY_BYTES) {
            let stored = self.store_adopted(entries).await;
            stored.map_err(KeyStorageError::from)?;
        }
        Ok(())
    }

    async fn store_adopted(&self, entries: &[KeyEntry]) -> Result<(), LogError> {
        let stream = self.new_keys_stream()?;
        let write = self.write(|batch| {
            for entries in entries.chunks(RECORD_KEYS) {
                records::append(batch, stream, entries);
            }
        });
        write.await?;
        let mut state = self.state.lock();
        for entry in entries {
            // Their messages are not in this buffer.
            let key = RecentKey {
                time_ms: entry.time_ms,
                buffer_end: 0,
            };
            state.recent.entry(entry.fingerprint).or_insert(key);
        }
        state.unpacked += entries.len() as u64;
        self.maintenance_due.notify_one();
        Ok(())
    }
}
