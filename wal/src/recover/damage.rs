//! On-disk damage and the records lost to it (I6).

use std::fmt;

use crate::{Seq, StreamId};

/// A damaged region on disk (I6).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogDamage {
    /// The segment number.
    pub segment: u64,
    /// Offset of the damage in the segment file.
    pub offset: u64,
    /// Length of the damage in bytes. For `Frames`, it extends to the next intact batch.
    pub bytes: u64,
    /// The damaged part of the segment.
    pub part: DamagedSegmentPart,
    /// The records lost to this damage.
    pub lost: Vec<LostRecordRange>,
}

/// The part of a segment that is damaged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DamagedSegmentPart {
    /// Both header copies, which makes the whole segment unreadable.
    Header,
    /// One of the two header copies. The segment was read using the other and now has no redundant
    /// header.
    HeaderCopy,
    /// The table of streams and registers, which was recovered from the previous segment.
    Table,
    /// Batches.
    Frames,
    /// The whole file is missing.
    File,
}

impl DamagedSegmentPart {
    /// Returns the name used in logs and tools.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Header => "header",
            Self::HeaderCopy => "header copy",
            Self::Table => "table",
            Self::Frames => "batches",
            Self::File => "file missing",
        }
    }
}

/// A range of records lost to damage.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostRecordRange {
    /// The stream ID.
    pub stream: StreamId,
    /// The stream name.
    pub name: String,
    /// The first lost record.
    pub from: Seq,
    /// The first record after the loss.
    pub to: Seq,
}

impl fmt::Display for LostRecordRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last = self.to.0.saturating_sub(1);
        write!(
            f,
            "stream `{}` records {} to {last}",
            self.name, self.from.0
        )
    }
}
