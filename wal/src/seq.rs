//! Identifiers for streams, records and batches.

use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasherDefault, Hasher};

/// The ID of a stream. It is stable for the lifetime of the log and never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct StreamId(pub(crate) u32);

impl StreamId {
    /// Returns the raw ID, as stored on disk.
    pub fn get(self) -> u32 {
        self.0
    }
}

impl fmt::Display for StreamId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A fast hasher for stream IDs, which are dense and not externally controlled.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StreamIdHasher(u64);

impl Hasher for StreamIdHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u32(u32::from(*byte));
        }
    }

    fn write_u32(&mut self, number: u32) {
        // Source: Knuth, The Art of Computer Programming, volume 3, 6.4: multiplicative hashing by the golden ratio.
        self.0 = (self.0 ^ u64::from(number)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    }
}

/// A map keyed by stream ID.
pub(crate) type StreamIdMap<T> = HashMap<StreamId, T, BuildHasherDefault<StreamIdHasher>>;

/// The sequence number of a record within its stream. A stream's sequence numbers have no gaps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Seq(pub u64);

impl Seq {
    /// The first sequence number of a stream, unless it was started elsewhere.
    pub const ZERO: Seq = Seq(0);

    /// Returns the next sequence number.
    #[must_use]
    pub fn next(self) -> Seq {
        self.plus(1)
    }

    /// Returns the sequence number `n` later, saturating at the maximum.
    #[must_use]
    pub fn plus(self, n: u64) -> Seq {
        Seq(self.0.saturating_add(n))
    }
}

impl fmt::Display for Seq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A log sequence number: the position of a batch among those appended since the log was opened.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Lsn(pub(crate) u64);

impl Lsn {
    /// Returns the raw number.
    pub fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A range of records, from `first` up to but not including `next`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct SeqRange {
    pub(crate) first: Seq,
    pub(crate) next: Seq,
}

impl SeqRange {
    pub(crate) fn is_empty(self) -> bool {
        self.first >= self.next
    }
}
