//! Groups a batch's operations into spans that are processed together.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use crate::format::frame::FrameOpKind;
use crate::seq::SeqRange;
use crate::{Seq, StreamId};

/// Maximum size of a run, so that locating a record within it requires only a short read.
pub(crate) const RUN_BYTES: u32 = 64 << 10;

/// Operations that are processed together: consecutive records of one stream, or a single other
/// operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FrameOpSpan {
    pub(crate) kind: FrameOpKind,
    pub(crate) stream: StreamId,
    /// Sequence number of the first record, which for appends is assigned when the batch is
    /// appended. For other operations, the operation's sequence field.
    pub(crate) seq: Seq,
    /// Number of records appended or moved.
    pub(crate) count: u32,
    /// Offset of the first operation in the frame. `end` is where the last one ends.
    pub(crate) start: u32,
    pub(crate) end: u32,
}

impl FrameOpSpan {
    /// Returns the sequence number after the last record.
    pub(crate) fn next(&self) -> Seq {
        self.seq.plus(u64::from(self.count))
    }

    /// Returns whether the span is so long that its records are indexed individually, to keep runs
    /// short.
    pub(crate) fn is_long(&self) -> bool {
        self.end - self.start > RUN_BYTES
    }

    /// Returns the records appended or moved.
    pub(crate) fn records(&self) -> SeqRange {
        SeqRange {
            first: self.seq,
            next: self.next(),
        }
    }
}

/// The spans of a batch. Most batches have exactly one, which needs no allocation.
#[derive(Clone, Debug)]
pub(crate) enum FrameOpSpans {
    None,
    One(FrameOpSpan),
    Many(Arc<Vec<FrameOpSpan>>),
}

impl FrameOpSpans {
    pub(crate) fn push(&mut self, span: FrameOpSpan) {
        *self = match std::mem::replace(self, Self::None) {
            Self::None => Self::One(span),
            Self::One(first) => Self::Many(Arc::new(vec![first, span])),
            Self::Many(mut spans) => {
                Arc::make_mut(&mut spans).push(span);
                Self::Many(spans)
            }
        }
    }
}

impl Deref for FrameOpSpans {
    type Target = [FrameOpSpan];

    fn deref(&self) -> &[FrameOpSpan] {
        match self {
            Self::None => &[],
            Self::One(span) => std::slice::from_ref(span),
            Self::Many(spans) => spans,
        }
    }
}

impl DerefMut for FrameOpSpans {
    fn deref_mut(&mut self) -> &mut [FrameOpSpan] {
        match self {
            Self::None => &mut [],
            Self::One(span) => std::slice::from_mut(span),
            Self::Many(spans) => Arc::make_mut(spans).as_mut_slice(),
        }
    }
}
