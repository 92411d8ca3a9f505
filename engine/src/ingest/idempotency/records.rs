//! Writes and reads log records that hold idempotency keys.

use std::ops::Range;

use bytes::Bytes;
use hermod_wal::{Batch, Log, LogReadError, LogReadLimit, Seq, StreamId};

use super::fingerprint::Fingerprint;
use crate::storage::{
    log::LogError,
    wire::{WireError, WireFieldReader},
};

pub(super) const FORMAT: u8 = 1;

/// Encoded size of a [`KeyEntry`].
pub(super) const ENTRY_BYTES: usize = 24;

/// Approximate size of one read (I9).
const READ_BYTES: usize = 256 << 10;

/// A request, and when it was first accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KeyEntry {
    pub(super) fingerprint: Fingerprint,
    pub(super) time_ms: i64,
}

/// Reason why stored keys cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeyStorageError {
    #[error("cannot read its idempotency keys: {0}")]
    Read(#[from] LogReadError),
    #[error("cannot decode its idempotency keys: {0}")]
    Decode(#[from] WireError),
    #[error("cannot store its idempotency keys: {0}")]
    Write(#[from] LogError),
    #[error("cannot read its idempotency keys: {0}")]
    Task(#[from] tokio::task::JoinError),
}

/// Appends one record with the given keys.
pub(super) fn append(batch: &mut Batch, stream: StreamId, entries: &[KeyEntry]) {
    batch.append_with(stream, |out| encode(entries, out));
}

pub(super) fn encode(entries: &[KeyEntry], out: &mut Vec<u8>) {
    out.push(FORMAT);
    for entry in entries {
        out.extend_from_slice(&entry.fingerprint.to_le_bytes());
        out.extend_from_slice(&entry.time_ms.to_le_bytes());
    }
}

pub(super) fn decode(record: &Bytes) -> Result<Vec<KeyEntry>, WireError> {
    let mut reader = versioned(record)?;
    let mut entries = Vec::with_capacity(record.len() / ENTRY_BYTES);
    while !reader.is_empty() {
        let (low, high) = (reader.u64()?, reader.u64()?);
        entries.push(KeyEntry {
            fingerprint: u128::from(high) << 64 | u128::from(low),
            time_ms: reader.i64()?,
        });
    }
    Ok(entries)
}

/// Checks the format byte, and returns a reader for the rest.
pub(super) fn versioned(bytes: &Bytes) -> Result<WireFieldReader<'_>, WireError> {
    let mut reader = WireFieldReader::new(bytes);
    reader.format("a record of idempotency keys", FORMAT)?;
    Ok(reader)
}

/// Returns the sequence numbers of a stream's durable records.
pub(super) fn durable_range(log: &Log, stream: StreamId) -> Range<u64> {
    let bounds = log.bounds(stream);
    bounds.map_or(0..0, |bounds| bounds.first.0..bounds.durable.0)
}

/// Passes the records in `range` to `accept` until it returns `false`. Returns the sequence number
/// of the first record that was not accepted. Blocks on disk I/O.
pub(super) fn scan(
    log: &Log,
    stream: StreamId,
    range: Range<u64>,
    mut accept: impl FnMut(&Bytes) -> Result<bool, WireError>,
) -> Result<u64, KeyStorageError> {
    let mut reader = log.reader(stream, Seq(range.start));
    while reader.position().0 < range.end {
        let records = (range.end - reader.position().0) as usize;
        let bytes = READ_BYTES.min(records.saturating_mul(4096));
        match reader.read(LogReadLimit { records, bytes }) {
            Ok(records) if records.is_empty() => break,
            Ok(records) => {
                for record in records {
                    if !accept(&record.payload)? {
                        return Ok(record.seq.0);
                    }
                }
            }
            // The keys were evicted in the meantime.
            Err(LogReadError::Trimmed { first }) => reader.seek(first),
            // I6: the damage is reported. It can cause a duplicate but no loss, so ingest goes on.
            Err(error @ LogReadError::Damaged { to, .. }) => {
                tracing::error!(%error, "idempotency keys were lost; repeats of their requests will be stored again");
                reader.seek(to);
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(reader.position().0.min(range.end))
}

/// Reads a stream's oldest records until they hold at least `count` keys. Returns the keys and the
/// sequence number after them. Blocks on disk I/O.
pub(super) fn read_oldest(
    log: &Log,
    stream: StreamId,
    count: usize,
) -> Result<(Vec<KeyEntry>, Seq), KeyStorageError> {
    read_range(log, stream, durable_range(log, stream), count)
}

/// Like [`read_oldest`], but reads only the records in `range`.
pub(super) fn read_range(
    log: &Log,
    stream: StreamId,
    range: Range<u64>,
    count: usize,
) -> Result<(Vec<KeyEntry>, Seq), KeyStorageError> {
    let mut entries = Vec::new();
    let next = scan(log, stream, range, |record| {
        let wants_more = entries.len() < count;
        if wants_more {
            entries.extend(decode(record)?);
        }
        Ok(wants_more)
    })?;
    Ok((entries, Seq(next)))
}

/// Runs a read on a thread that may block.
pub(super) async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, KeyStorageError> + Send + 'static,
) -> Result<T, KeyStorageError> {
    tokio::task::spawn_blocking(read).await?
}
