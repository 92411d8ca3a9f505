//! Batches, the unit of atomicity and durability.

use bytes::Bytes;

use crate::format::detached::DetachedRecord;
use crate::format::frame::{FRAME_BYTES, FrameOp, FrameOpKind, OP_BYTES, put_op};
use crate::format::span::{FrameOpSpan, FrameOpSpans};
use crate::format::{NAME_BYTES_MAX, REGISTER_BYTES_MAX, align8};
use crate::seq::SeqRange;
use crate::{AppendError, Seq, StreamId};

/// Records, register writes, trims and rewinds that become durable atomically.
///
/// Operations take effect in the order in which they were added.
#[derive(Debug)]
pub struct Batch {
    /// The encoded frame. Its header, sequence numbers and checksums are filled in later.
    pub(crate) buffer: Vec<u8>,
    /// The records that follow it.
    pub(crate) detached: Vec<DetachedRecord>,
    pub(crate) spans: FrameOpSpans,
    pub(crate) reserved: bool,
    pub(crate) error: Option<AppendError>,
    pub(crate) required_next: Option<(StreamId, Seq)>,
    records: usize,
}

impl Default for Batch {
    fn default() -> Self {
        Self::new()
    }
}

impl Batch {
    /// Creates an empty batch.
    pub fn new() -> Self {
        Self::with_capacity(256)
    }

    /// Creates an empty batch with capacity for `bytes` of records. Each record takes 24 bytes in
    /// addition to its payload.
    pub fn with_capacity(bytes: usize) -> Self {
        let mut buffer = Vec::with_capacity(bytes + FRAME_BYTES);
        buffer.resize(FRAME_BYTES, 0);
        Self {
            buffer,
            detached: Vec::new(),
            spans: FrameOpSpans::None,
            reserved: false,
            error: None,
            required_next: None,
            records: 0,
        }
    }

    /// Makes the append fail unless a stream continues at `next`. It does not if an earlier batch
    /// has failed without the caller knowing yet (I7).
    #[doc(hidden)]
    pub fn require_next(&mut self, stream: StreamId, next: Seq) {
        self.required_next = Some((stream, next));
    }

    /// Appends a record to a stream.
    pub fn append(&mut self, stream: StreamId, payload: &[u8]) {
        self.append_with(stream, |buffer| buffer.extend_from_slice(payload));
    }

    /// Appends a record that `encode` writes directly to the end of the buffer. `encode` must only
    /// append bytes.
    pub fn append_with(&mut self, stream: StreamId, encode: impl FnOnce(&mut Vec<u8>)) {
        self.records += 1;
        self.push(FrameOpKind::Append, stream, Seq::ZERO, encode);
    }

    /// Appends a record that consists of these parts. They are not copied, unless an operation of
    /// another method follows. No release promises this.
    #[doc(hidden)]
    pub fn append_parts(&mut self, stream: StreamId, parts: Vec<Bytes>) {
        let op = FrameOp {
            kind: FrameOpKind::Append,
            stream,
            seq: Seq::ZERO,
            offset: self.bytes(),
            payload_bytes: parts.iter().map(Bytes::len).sum(),
        };
        self.records += 1;
        self.detached.push(DetachedRecord::new(op, parts));
        self.add_span(op);
    }

    /// Sets a register. The value is limited to 64 KiB and the name to 512 bytes.
    pub fn set(&mut self, register: &str, value: &[u8]) {
        self.check_name(register);
        if value.len() > REGISTER_BYTES_MAX {
            let error = AppendError::RegisterTooLarge {
                bytes: value.len(),
                max: REGISTER_BYTES_MAX,
            };
            self.error.get_or_insert(error);
            return;
        }
        self.push(FrameOpKind::Set, StreamId(0), Seq::ZERO, |buffer| {
            buffer.extend_from_slice(&(register.len() as u16).to_le_bytes());
            buffer.extend_from_slice(register.as_bytes());
            buffer.extend_from_slice(value);
        });
    }

    /// Removes a register. Does nothing if it does not exist.
    pub fn unset(&mut self, register: &str) {
        self.check_name(register);
        self.push(FrameOpKind::Unset, StreamId(0), Seq::ZERO, |buffer| {
            buffer.extend_from_slice(register.as_bytes());
        });
    }

    /// Drops the stream's records below `below`. If `below` is past the end, empties the stream and
    /// advances its next sequence number.
    pub fn trim(&mut self, stream: StreamId, below: Seq) {
        self.push(FrameOpKind::Trim, stream, below, |_| {});
    }

    /// Truncates the stream so that its next sequence number is `to`, but not less than its first.
    /// Does nothing if `to` is at or past the end.
    pub fn rewind(&mut self, stream: StreamId, to: Seq) {
        self.push(FrameOpKind::Rewind, stream, to, |_| {});
    }

    /// Makes an empty stream start at `seq`.
    pub fn start_at(&mut self, stream: StreamId, seq: Seq) {
        self.push(FrameOpKind::Start, stream, seq, |_| {});
    }

    /// Removes a stream and all its records. Its ID is never reused.
    pub fn remove(&mut self, stream: StreamId) {
        self.push(FrameOpKind::Remove, stream, Seq::ZERO, |_| {});
    }

    /// Relocates an existing record of the stream into this batch.
    pub(crate) fn relocate(&mut self, stream: StreamId, seq: Seq, payload: &[u8]) {
        self.push(FrameOpKind::Move, stream, seq, |buffer| {
            buffer.extend_from_slice(payload);
        });
    }

    /// Marks records as lost to corruption in `segment`, which is 0 if unknown.
    pub(crate) fn mark_lost(&mut self, stream: StreamId, records: SeqRange, segment: u64) {
        self.push(FrameOpKind::Lose, stream, records.first, |buffer| {
            buffer.extend_from_slice(&records.next.0.to_le_bytes());
            buffer.extend_from_slice(&segment.to_le_bytes());
        });
    }

    /// Allows the batch to use the space reserved for writes that must succeed when the log is
    /// full.
    pub fn reserved(&mut self) {
        self.reserved = true;
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.records
    }

    /// Returns whether the batch has no operations at all.
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// Returns the batch's size on disk, in bytes.
    pub fn bytes(&self) -> usize {
        (self.detached.last()).map_or(self.buffer.len(), |last| last.op.end())
    }

    /// Creates a batch that declares a new stream.
    pub(crate) fn declare(stream: StreamId, name: &str) -> Self {
        let mut batch = Self::with_capacity(OP_BYTES + align8(name.len()));
        batch.reserved = true;
        batch.push(FrameOpKind::Declare, stream, Seq::ZERO, |buffer| {
            buffer.extend_from_slice(name.as_bytes());
        });
        batch
    }

    /// Creates a clean-close marker, or an empty frame that only records the durable position.
    pub(crate) fn marker(close: bool) -> Self {
        let mut batch = Self::with_capacity(OP_BYTES);
        if close {
            batch.push(FrameOpKind::Close, StreamId(0), Seq::ZERO, |_| {});
        }
        batch
    }

    fn push(
        &mut self,
        kind: FrameOpKind,
        stream: StreamId,
        seq: Seq,
        encode: impl FnOnce(&mut Vec<u8>),
    ) {
        for record in self.detached.drain(..) {
            record.attach_to(&mut self.buffer);
        }

        let offset = self.buffer.len();
        self.buffer.resize(offset + OP_BYTES, 0);
        encode(&mut self.buffer);
        let Some(payload_bytes) = self.buffer.len().checked_sub(offset + OP_BYTES) else {
            self.error.get_or_insert(AppendError::Shortened);
            self.buffer.resize(offset, 0);
            return;
        };
        self.buffer.resize(align8(self.buffer.len()), 0);
        let op = FrameOp {
            kind,
            stream,
            seq,
            offset,
            payload_bytes,
        };
        put_op(&mut self.buffer, op);
        self.add_span(op);
    }

    fn add_span(&mut self, op: FrameOp) {
        let Ok(end) = u32::try_from(op.end()) else {
            // Far larger than any segment, so `append` will reject the batch as too large.
            return;
        };
        let FrameOp {
            kind, stream, seq, ..
        } = op;
        let extends_span = |last: &FrameOpSpan| {
            let in_order =
                kind == FrameOpKind::Append || (kind == FrameOpKind::Move && last.next() == seq);
            in_order && last.kind == kind && last.stream == stream
        };
        match self.spans.last_mut() {
            Some(last) if extends_span(last) => {
                last.count += 1;
                last.end = end;
            }
            _ => {
                let count = u32::from(matches!(kind, FrameOpKind::Append | FrameOpKind::Move));
                self.spans.push(FrameOpSpan {
                    kind,
                    stream,
                    seq,
                    count,
                    start: op.offset as u32,
                    end,
                });
            }
        }
    }

    fn check_name(&mut self, name: &str) {
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            let error = AppendError::BadName {
                bytes: name.len(),
                max: NAME_BYTES_MAX,
            };
            self.error.get_or_insert(error);
        }
    }
}
