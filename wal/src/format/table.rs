//! The table of streams and registers at the start of every segment, and how frames update it.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::format::contents::LogStreamContents;
use crate::format::frame::{FrameOp, FrameOpKind};
use crate::format::relocation::{PART_BYTES, RecordLocation, RelocationMap};
use crate::format::{SegmentFormatVersion, seq_at, u16_at, u32_at, u64_at};
use crate::seq::SeqRange;
use crate::{Seq, StreamId};

const TABLE_HEADER_BYTES: usize = 16;
const STREAM_BYTES: usize = 48;
const STREAM_BYTES_V1: usize = 40;
/// Assumed record size for a version 1 table, which has no byte counts.
const RECORD_BYTES_V1: u64 = 4096;
const REGISTER_BYTES: usize = 8;

/// The state of all streams and registers at one point in the log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct SegmentTable {
    /// ID for the next new stream.
    pub(crate) next_id: u32,
    pub(crate) streams: BTreeMap<StreamId, StreamTableEntry>,
    pub(crate) registers: BTreeMap<Arc<str>, Bytes>,
}

/// A stream in the table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct StreamTableEntry {
    pub(crate) name: Arc<str>,
    pub(crate) contents: LogStreamContents,
    /// The lowest value of `next`: in the previous segment for a table on disk, and in the current
    /// segment during replay.
    pub(crate) lowest_next: Seq,
    /// The last segment in which `next` moved backward, or 0 if it never did.
    pub(crate) rewound_in: u64,
    /// Records that are no longer in the segment they were appended to.
    pub(crate) relocations: RelocationMap,
}

/// A range of missing records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StreamRecordGap {
    pub(crate) stream: StreamId,
    pub(crate) from: Seq,
    pub(crate) to: Seq,
}

/// Returns the encoded size of a stream with this name in the table.
pub(crate) fn stream_cost(name: &str) -> usize {
    STREAM_BYTES + name.len()
}

/// Returns the encoded size of a register in the table.
pub(crate) fn register_cost(name: &str, value_bytes: usize) -> usize {
    REGISTER_BYTES + name.len() + value_bytes
}

impl SegmentTable {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.bytes());
        out.extend_from_slice(&(self.streams.len() as u32).to_le_bytes());
        out.extend_from_slice(&(self.registers.len() as u32).to_le_bytes());
        out.extend_from_slice(&self.next_id.to_le_bytes());
        out.extend_from_slice(&[0; 4]);
        for (id, entry) in &self.streams {
            out.extend_from_slice(&id.0.to_le_bytes());
            out.extend_from_slice(&(entry.name.len() as u16).to_le_bytes());
            out.extend_from_slice(&(entry.relocations.len() as u16).to_le_bytes());
            for number in [
                entry.contents.first.0,
                entry.contents.next.0,
                entry.lowest_next.0,
                entry.rewound_in,
                entry.contents.bytes,
            ] {
                out.extend_from_slice(&number.to_le_bytes());
            }
            out.extend_from_slice(entry.name.as_bytes());
            entry.relocations.encode(&mut out);
        }
        for (name, value) in &self.registers {
            out.extend_from_slice(&(name.len() as u16).to_le_bytes());
            out.extend_from_slice(&[0; 2]);
            out.extend_from_slice(&(value.len() as u32).to_le_bytes());
            out.extend_from_slice(name.as_bytes());
            out.extend_from_slice(value);
        }
        out
    }

    /// Decodes a table whose checksum matched. Returns `None` if it is malformed anyway.
    pub(crate) fn decode(version: SegmentFormatVersion, bytes: &[u8]) -> Option<Self> {
        let header = bytes.get(..TABLE_HEADER_BYTES)?;
        let (stream_count, register_count) = (u32_at(header, 0), u32_at(header, 4));
        let mut table = Self {
            next_id: u32_at(header, 8),
            ..Self::default()
        };
        let mut rest = &bytes[TABLE_HEADER_BYTES..];
        for _ in 0..stream_count {
            let (id, entry, tail) = StreamTableEntry::decode(version, rest)?;
            table.streams.insert(id, entry);
            rest = tail;
        }
        for _ in 0..register_count {
            let (fixed, tail) = rest.split_at_checked(REGISTER_BYTES)?;
            let (name, tail) = tail.split_at_checked(usize::from(u16_at(fixed, 0)))?;
            let (value, tail) = tail.split_at_checked(u32_at(fixed, 4) as usize)?;
            let name = std::str::from_utf8(name).ok()?.into();
            table.registers.insert(name, Bytes::copy_from_slice(value));
            rest = tail;
        }
        rest.is_empty().then_some(table)
    }

    /// Returns the table's size on disk.
    pub(crate) fn bytes(&self) -> usize {
        let streams: usize = self
            .streams
            .values()
            .map(|entry| stream_cost(&entry.name) + entry.relocations.bytes())
            .sum();
        let registers: usize = self
            .registers
            .iter()
            .map(|(name, value)| register_cost(name, value.len()))
            .sum();
        TABLE_HEADER_BYTES + streams + registers
    }

    /// Resets every stream's lowest `next` for the segment that starts with this table.
    pub(crate) fn begin_segment(&mut self) {
        for entry in self.streams.values_mut() {
            entry.lowest_next = entry.contents.next;
        }
    }

    /// Applies an operation that was read from `buffer` in `segment`. Returns any records before it
    /// that are missing because of damage.
    pub(crate) fn apply(
        &mut self,
        op: FrameOp,
        buffer: &[u8],
        segment: u64,
    ) -> Option<StreamRecordGap> {
        match op.kind {
            FrameOpKind::Declare => {
                let name = String::from_utf8_lossy(op.payload(buffer));
                self.next_id = self.next_id.max(op.stream.0.saturating_add(1));
                self.streams
                    .insert(op.stream, StreamTableEntry::new(name.as_ref().into()));
            }
            FrameOpKind::Remove => {
                self.streams.remove(&op.stream);
            }
            FrameOpKind::Append | FrameOpKind::Trim | FrameOpKind::Rewind | FrameOpKind::Start => {
                return self.apply_to_stream(op, segment);
            }
            FrameOpKind::Move | FrameOpKind::Lose => {
                if let Some((records, location)) = op.relocation(buffer, segment) {
                    let entry = self.entry_or_placeholder(op.stream);
                    // This only has an effect if the table that described the stream is damaged.
                    entry.contents.skip_to(records.next);
                    entry.relocate(records, location);
                }
            }
            FrameOpKind::Set => {
                if let Some((name, value)) = FrameOp::register(op.payload(buffer)) {
                    self.registers
                        .insert(name.into(), Bytes::copy_from_slice(value));
                }
            }
            FrameOpKind::Unset => {
                if let Ok(name) = std::str::from_utf8(op.payload(buffer)) {
                    self.registers.remove(name);
                }
            }
            FrameOpKind::Close => {}
        }
        None
    }

    /// Skips a damaged record, whose header may be damaged too. If the header has the expected
    /// values, its number is consumed and never reused.
    pub(crate) fn skip_damaged(&mut self, op: FrameOp) -> Option<StreamRecordGap> {
        if op.kind == FrameOpKind::Declare && op.stream.0 == self.next_id.max(1) {
            self.next_id = op.stream.0.saturating_add(1);
            self.streams
                .insert(op.stream, StreamTableEntry::unnamed(op.stream));
        }
        let entry = self.streams.get_mut(&op.stream)?;
        if op.kind != FrameOpKind::Append || entry.contents.next != op.seq {
            return None;
        }
        entry.contents.next = op.seq.next();
        Some(StreamRecordGap {
            stream: op.stream,
            from: op.seq,
            to: op.seq.next(),
        })
    }

    /// Returns the entry of a stream that must exist, creating a placeholder if its declaration was
    /// lost.
    fn entry_or_placeholder(&mut self, stream: StreamId) -> &mut StreamTableEntry {
        let next_id = &mut self.next_id;
        self.streams.entry(stream).or_insert_with(|| {
            *next_id = (*next_id).max(stream.0.saturating_add(1));
            StreamTableEntry::unnamed(stream)
        })
    }

    fn apply_to_stream(&mut self, op: FrameOp, segment: u64) -> Option<StreamRecordGap> {
        let entry = self.entry_or_placeholder(op.stream);
        if op.kind != FrameOpKind::Append {
            entry.reposition(op.kind, op.seq, segment);
            return None;
        }
        let records = SeqRange {
            first: op.seq,
            next: op.seq.next(),
        };
        let missing = entry.append(records, (op.end() - op.offset) as u64, segment)?;
        Some(StreamRecordGap {
            stream: op.stream,
            from: missing.first,
            to: missing.next,
        })
    }
}

impl StreamTableEntry {
    pub(crate) fn new(name: Arc<str>) -> Self {
        Self {
            name,
            contents: LogStreamContents::default(),
            lowest_next: Seq::ZERO,
            rewound_in: 0,
            relocations: RelocationMap::default(),
        }
    }

    /// Creates an entry for a stream whose declaration was lost to damage, named after its ID.
    fn unnamed(stream: StreamId) -> Self {
        Self::new(format!("lost-{stream}").into())
    }

    /// Decodes an entry from the start of `bytes` and returns it with the remaining bytes.
    fn decode(version: SegmentFormatVersion, bytes: &[u8]) -> Option<(StreamId, Self, &[u8])> {
        let is_v1 = version == SegmentFormatVersion::V1;
        let fixed_bytes = if is_v1 { STREAM_BYTES_V1 } else { STREAM_BYTES };
        let (fixed, rest) = bytes.split_at_checked(fixed_bytes)?;
        let (name, rest) = rest.split_at_checked(usize::from(u16_at(fixed, 4)))?;
        let parts = if is_v1 {
            0
        } else {
            usize::from(u16_at(fixed, 6))
        };
        let (parts, rest) = rest.split_at_checked(parts * PART_BYTES)?;
        let (first, next) = (seq_at(fixed, 8), seq_at(fixed, 16));
        let bytes = if is_v1 {
            // Version 1 has no byte counts. Overestimate, so that old records are not relocated
            // needlessly.
            next.0
                .saturating_sub(first.0)
                .saturating_mul(RECORD_BYTES_V1)
        } else {
            u64_at(fixed, 40)
        };
        if first > next {
            return None;
        }
        let entry = Self {
            name: std::str::from_utf8(name).ok()?.into(),
            contents: LogStreamContents { first, next, bytes },
            lowest_next: seq_at(fixed, 24),
            rewound_in: u64_at(fixed, 32),
            relocations: RelocationMap::decode(parts)?,
        };
        Some((StreamId(u32_at(fixed, 0)), entry, rest))
    }

    /// Accounts for records appended in `segment`. Returns any records before them that are missing
    /// because of damage.
    pub(crate) fn append(
        &mut self,
        records: SeqRange,
        bytes: u64,
        segment: u64,
    ) -> Option<SeqRange> {
        let old_next = self.contents.next;
        if records.first < old_next {
            // This only happens if a rewind or start was lost to damage.
            let lost_kind = if records.first < self.contents.first {
                FrameOpKind::Start
            } else {
                FrameOpKind::Rewind
            };
            self.reposition(lost_kind, records.first, segment);
        }
        self.contents.append(records.next, bytes);
        (old_next < records.first).then_some(SeqRange {
            first: old_next,
            next: records.first,
        })
    }

    /// Trims, rewinds or starts the stream, and records whether `next` moved backward in this
    /// segment.
    pub(crate) fn reposition(&mut self, kind: FrameOpKind, seq: Seq, segment: u64) {
        let old_next = self.contents.next;
        match kind {
            FrameOpKind::Trim => self.contents.trim(seq),
            FrameOpKind::Rewind => self.contents.rewind(seq),
            _ => self.contents.start(seq),
        }
        self.relocations.clip(self.contents.extent());
        let new_next = self.contents.next;
        if new_next < old_next {
            self.lowest_next = self.lowest_next.min(new_next);
            self.rewound_in = segment;
        }
    }

    /// Records that `records` were moved or lost. If lost records are at the end of the stream,
    /// `next` skips them.
    pub(crate) fn relocate(&mut self, records: SeqRange, location: RecordLocation) {
        if matches!(location, RecordLocation::Lost(_)) {
            self.contents.skip_to(records.next);
        }
        self.relocations.insert(records, location);
        self.relocations.clip(self.contents.extent());
    }
}

#[cfg(test)]
mod tests;
