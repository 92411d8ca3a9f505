//! Immutable sorted runs of idempotency keys, and the manifest that lists them.
//!
//! A run is a range of records: pages of keys in fingerprint order, followed by an index. The index
//! stays in memory. It splits the keys into buckets by their highest bits and holds the lowest 32
//! bits of each, so a page is almost never read for a key that is not in it.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use hermod_wal::{Log, StreamId};

use super::{
    fingerprint::Fingerprint,
    records::{self, ENTRY_BYTES, FORMAT, KeyEntry, KeyStorageError},
};
use crate::storage::wire::WireError;

const PAGE_KEYS: usize = 128;

/// Average number of keys in a bucket: one cache line of the index.
const BUCKET_KEYS: usize = 16;

/// Words per index record. It is as large as a page, because the log estimates the size of a
/// trimmed stream from the number of its records.
const RECORD_WORDS: usize = PAGE_KEYS * ENTRY_BYTES / 4;

/// A run's entry in the manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RunExtent {
    /// Sequence number of the first page.
    pub(super) first: u64,
    pub(super) keys: u32,
    /// Time of the newest key.
    pub(super) newest_ms: i64,
}

impl RunExtent {
    fn buckets(self) -> usize {
        (self.keys as usize).div_ceil(BUCKET_KEYS)
    }

    fn index_words(self) -> usize {
        self.buckets() + 1 + self.keys as usize
    }

    /// Returns the sequence numbers of the index records, which end the run.
    pub(super) fn index_records(self) -> Range<u64> {
        let start = self.first + (self.keys as usize).div_ceil(PAGE_KEYS) as u64;
        start..start + self.index_words().div_ceil(RECORD_WORDS) as u64
    }

    fn bucket_of(self, fingerprint: Fingerprint) -> usize {
        (((fingerprint >> 96) as u64 * self.buckets() as u64) >> 32) as usize
    }
}

pub(super) struct KeyRun {
    stream: StreamId,
    pub(super) extent: RunExtent,
    /// The messages of all its requests are below this sequence number of the buffer.
    pub(super) buffer_end: u64,
    /// The position of each bucket's first key, the number of keys, and each key's lowest 32 bits.
    index: Vec<u32>,
}

impl KeyRun {
    /// Sorts `entries` into a run that starts at `first`. Returns it with its records.
    pub(super) fn build(
        stream: StreamId,
        first: u64,
        entries: &mut [KeyEntry],
        buffer_end: u64,
    ) -> (Self, Vec<Vec<u8>>) {
        entries.sort_unstable();
        let extent = RunExtent {
            first,
            keys: entries.len() as u32,
            newest_ms: entries.iter().map(|entry| entry.time_ms).max().unwrap_or(0),
        };
        let mut index = Vec::with_capacity(extent.index_words());
        for (position, entry) in entries.iter().enumerate() {
            index.resize(extent.bucket_of(entry.fingerprint) + 1, position as u32);
        }
        index.resize(extent.buckets() + 1, extent.keys);
        index.extend(entries.iter().map(|entry| entry.fingerprint as u32));
        let pages = entries.chunks(PAGE_KEYS).map(|page| {
            let mut record = Vec::with_capacity(1 + page.len() * ENTRY_BYTES);
            records::encode(page, &mut record);
            record
        });
        let index_records = index
            .chunks(RECORD_WORDS)
            .map(|words| words.iter().flat_map(|word| word.to_le_bytes()).collect());
        let records = pages.chain(index_records).collect();
        let run = Self {
            stream,
            extent,
            buffer_end,
            index,
        };
        (run, records)
    }

    /// Reads a run's index. Returns `None` if part of it is lost. Blocks on disk I/O.
    pub(super) fn load(
        log: &Log,
        stream: StreamId,
        extent: RunExtent,
        buffer_end: u64,
    ) -> Result<Option<Self>, KeyStorageError> {
        let mut index = Vec::with_capacity(extent.index_words());
        records::scan(log, stream, extent.index_records(), |record| {
            let (words, _) = record.as_chunks();
            index.extend(words.iter().copied().map(u32::from_le_bytes));
            Ok(true)
        })?;
        Ok((index.len() == extent.index_words()).then_some(Self {
            stream,
            extent,
            buffer_end,
            index,
        }))
    }

    pub(super) fn key_count(&self) -> u64 {
        self.extent.keys.into()
    }

    /// Returns the positions of the keys that the index cannot tell from `fingerprint`.
    fn candidates(&self, fingerprint: Fingerprint) -> impl Iterator<Item = usize> {
        let (starts, tags) = self.index.split_at(self.extent.buckets() + 1);
        let bucket = self.extent.bucket_of(fingerprint);
        let positions = starts[bucket] as usize..starts[bucket + 1] as usize;
        positions.filter(move |position| tags[*position] == fingerprint as u32)
    }

    pub(super) fn may_contain(&self, fingerprint: Fingerprint) -> bool {
        self.candidates(fingerprint).next().is_some()
    }

    /// Returns when a key was last stored, if it is in the run. Blocks on disk I/O.
    pub(super) fn find(
        &self,
        log: &Log,
        fingerprint: Fingerprint,
    ) -> Result<Option<i64>, KeyStorageError> {
        let mut time_ms = None;
        for position in self.candidates(fingerprint) {
            let page = self.extent.first + (position / PAGE_KEYS) as u64;
            records::scan(log, self.stream, page..page + 1, |record| {
                let entries = records::decode(record)?.into_iter();
                let matches = entries.filter(|entry| entry.fingerprint == fingerprint);
                time_ms = time_ms.max(matches.map(|entry| entry.time_ms).max());
                Ok(true)
            })?;
        }
        Ok(time_ms)
    }
}

pub(super) fn encode_manifest(evicted_until_ms: i64, runs: &[Arc<KeyRun>]) -> Vec<u8> {
    let mut out = vec![FORMAT];
    out.extend_from_slice(&evicted_until_ms.to_le_bytes());
    for run in runs {
        out.extend_from_slice(&run.extent.first.to_le_bytes());
        out.extend_from_slice(&run.extent.keys.to_le_bytes());
        out.extend_from_slice(&run.extent.newest_ms.to_le_bytes());
    }
    out
}

/// Returns the time up to which keys were evicted early, and the runs, oldest first.
pub(super) fn decode_manifest(bytes: &Bytes) -> Result<(i64, Vec<RunExtent>), WireError> {
    let mut reader = records::versioned(bytes)?;
    let evicted_until_ms = reader.i64()?;
    let mut extents = Vec::new();
    while !reader.is_empty() {
        extents.push(RunExtent {
            first: reader.u64()?,
            keys: reader.u32()?,
            newest_ms: reader.i64()?,
        });
    }
    Ok((evicted_until_ms, extents))
}
