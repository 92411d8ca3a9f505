//! Statistics and status of a log.

use crate::{Seq, StreamId};

/// Information about a stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogStreamInfo {
    /// The stream ID.
    pub id: StreamId,
    /// The stream name.
    pub name: String,
    /// Sequence number of the first record.
    pub first: Seq,
    /// Sequence number of the next record to be appended.
    pub next: Seq,
    /// Number of records known to be lost to damage (I6).
    pub lost: u64,
    /// Size of the records including their headers. The effect of a trim or rewind is estimated
    /// from the number of records.
    pub bytes: u64,
}

/// The sequence number bounds of a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogStreamBounds {
    /// The first record, taking all appended batches into account.
    pub first: Seq,
    /// Sequence number of the next record to be appended.
    pub next: Seq,
    /// Sequence number of the next record to become durable. All earlier records are durable.
    pub durable: Seq,
}

/// Whether a log accepts batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum LogWriteState {
    /// The log accepts batches.
    Open,
    /// The disk or quota is full. Only reserved batches are accepted until space is available (I8).
    Full {
        /// Total size of the log's files.
        disk_bytes: u64,
    },
    /// Writing failed twice in a row. No batches are accepted until the log is reopened (I7).
    Poisoned {
        /// Number of files that failed since the log was opened.
        files: u64,
    },
    /// The log was closed.
    Closed,
}

/// Counters since the log was opened, and current sizes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogStats {
    /// Groups written.
    pub groups: u64,
    /// Group syncs performed.
    pub syncs: u64,
    /// Batches that became durable.
    pub batches: u64,
    /// Records that became durable.
    pub records: u64,
    /// Bytes of batches that became durable.
    pub bytes: u64,
    /// Batches that failed.
    pub failed_batches: u64,
    /// Files that failed (I7).
    pub poisoned_files: u64,
    /// Damaged locations found (I6).
    pub damage: u64,
    /// Current number of segments.
    pub segments: u64,
    /// Total size of the log's files.
    pub disk_bytes: u64,
    /// Bytes appended and not yet durable.
    pub pending_bytes: u64,
    /// Bytes of records relocated from old segments by compaction.
    pub moved_bytes: u64,
}
