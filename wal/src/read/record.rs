//! Read requests and their results.

use bytes::Bytes;

use crate::{Seq, StreamId};

/// A record read from a stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogStreamRecord {
    /// The record's sequence number in its stream.
    pub seq: Seq,
    /// The record's payload.
    pub payload: Bytes,
}

/// Limits for one read. The first record is always returned, regardless of its size.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogReadLimit {
    /// Maximum number of records.
    pub records: usize,
    /// Maximum payload bytes.
    pub bytes: usize,
}

/// Which records a read can see.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadVisibility {
    /// Only records that survive a crash. Only these may leave the process, because the sequence
    /// numbers of others may be reused.
    Durable,
    /// All appended records.
    Appended,
}

/// The records to read and the limits of the read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordReadRequest {
    pub(crate) stream: StreamId,
    pub(crate) from: Seq,
    pub(crate) limit: LogReadLimit,
    pub(crate) durable_only: bool,
}
