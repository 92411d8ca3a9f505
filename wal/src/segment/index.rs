//! Maps each stream's records to their locations in a segment.

mod file;

use std::io;

use crate::disk::DiskFile;
use crate::format::frame::{FRAME_BYTES, FrameHeader, FrameOp, FrameOpKind, OP_BYTES, ops};
use crate::format::salvage::{SalvagedOp, salvage};
use crate::format::span::{FrameOpSpan, RUN_BYTES};
use crate::format::{PAGE_BYTES, SegmentHeader};
use crate::segment::scan::{SegmentScanEvent, SegmentScanner};
use crate::seq::{SeqRange, StreamIdMap};
use crate::{Seq, StreamId};

/// Maximum gap of other streams' bytes that a run spans. A larger gap starts a new run.
const RUN_GAP_BYTES_MAX: u32 = 4096;

/// Consecutive records of one stream that are stored close together.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct IndexRun {
    pub(crate) first: Seq,
    /// Sequence number after the last record.
    pub(crate) until: Seq,
    /// Offset of the first record's operation, or of its compressed frame. `end` is where the last
    /// one ends.
    pub(crate) start: u32,
    pub(crate) end: u32,
    /// Bytes of that range that belong to this run. The rest belongs to other streams.
    pub(crate) bytes: u32,
    /// Whether the records were relocated here from an older segment.
    pub(crate) moved: bool,
}

/// The location of a frame in its segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FrameLocation {
    pub(crate) start: u32,
    pub(crate) end: u32,
    /// Approximate uncompressed size, if the frame is compressed.
    pub(crate) uncompressed_bytes: Option<u32>,
}

impl FrameLocation {
    /// Returns the location of a frame that was read at the given offset.
    pub(crate) fn new(frame: &FrameHeader, offset: u32) -> Self {
        let header_bytes = frame.ops.saturating_mul(OP_BYTES as u32);
        Self {
            start: offset,
            end: offset + frame.bytes,
            uncompressed_bytes: (frame.uncompressed_bytes > 0)
                .then(|| frame.uncompressed_bytes.saturating_add(header_bytes)),
        }
    }

    /// Maps an offset range of the uncompressed frame to its location and size on disk.
    fn span(&self, from: u32, to: u32) -> RecordByteRange {
        match self.uncompressed_bytes {
            None => RecordByteRange {
                start: self.start + from,
                end: self.start + to,
                bytes: to - from,
            },
            Some(uncompressed_bytes) => {
                let frame_bytes = u64::from(self.end - self.start);
                let share = u64::from(to - from) * frame_bytes;
                RecordByteRange {
                    start: self.start,
                    end: self.end,
                    bytes: (share / u64::from(uncompressed_bytes.max(1))).min(frame_bytes) as u32,
                }
            }
        }
    }
}

/// A byte range of a segment, of which the records occupy `bytes`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct RecordByteRange {
    start: u32,
    end: u32,
    bytes: u32,
}

/// The runs of one stream.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct StreamIndexRuns {
    /// Appended runs in write order, which is also sequence order.
    appended: Vec<IndexRun>,
    /// Runs relocated from older segments, in sequence order.
    moved: Vec<IndexRun>,
}

/// The runs of each stream in a segment.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct SegmentIndex {
    streams: StreamIdMap<StreamIndexRuns>,
    run_count: usize,
    /// The lowest point to which each stream was truncated in this segment. Its records from there
    /// on in older segments are permanently invalid. Not persisted.
    truncations: StreamIdMap<Seq>,
    /// Start and end offsets of the invalid regions.
    pub(crate) damage: Vec<(u32, u32)>,
    /// Whether some of those regions could not be read, in which case missing records are not known
    /// to be lost.
    pub(crate) unreadable: bool,
    /// Runs that end before this offset are not extended.
    barrier: u32,
}

impl SegmentIndex {
    /// Adds one span of a batch that was just written. A long span is added record by record, to
    /// keep its runs short.
    pub(crate) fn add_span(
        &mut self,
        ops_span: &FrameOpSpan,
        ops: impl Iterator<Item = FrameOp>,
        location: &FrameLocation,
    ) {
        let moved = ops_span.kind == FrameOpKind::Move;
        if location.uncompressed_bytes.is_some() || !ops_span.is_long() {
            let span = location.span(ops_span.start, ops_span.end);
            self.add(ops_span.stream, ops_span.records(), span, moved);
            return;
        }
        let mut first = ops_span.seq;
        for op in ops {
            let next = first.next();
            let span = location.span(op.offset as u32, op.end() as u32);
            self.add(ops_span.stream, SeqRange { first, next }, span, moved);
            first = next;
        }
    }

    /// Adds contiguous records with no other stream's records between them.
    fn add(&mut self, stream: StreamId, records: SeqRange, span: RecordByteRange, moved: bool) {
        let runs = self.streams.entry(stream).or_default();
        let run = IndexRun {
            first: records.first,
            until: records.next,
            start: span.start,
            end: span.end,
            bytes: span.bytes,
            moved,
        };
        let added = if moved {
            let old_len = runs.moved.len();
            insert_moved_run(&mut runs.moved, run, self.barrier);
            runs.moved.len() - old_len
        } else if try_merge(runs.appended.last_mut(), &run, self.barrier) {
            0
        } else {
            runs.appended.push(run);
            1
        };
        self.run_count += added;
    }

    /// Must be called for every frame, even one without records. A page-aligned frame may start a
    /// group, so the bytes before it are padding that no run may span.
    pub(crate) fn begin_frame(&mut self, location: &FrameLocation) {
        if location.start.is_multiple_of(PAGE_BYTES) {
            self.barrier = self.barrier.max(location.start);
        }
    }

    /// Drops a stream's records from `to` on.
    pub(crate) fn rewind(&mut self, stream: StreamId, to: Seq) {
        let truncated_at = self.truncations.entry(stream).or_insert(to);
        *truncated_at = to.min(*truncated_at);
        let Some(runs) = self.streams.get_mut(&stream) else {
            return;
        };
        for runs in [&mut runs.appended, &mut runs.moved] {
            let old_len = runs.len();
            runs.truncate(runs.partition_point(|run| run.first < to));
            self.run_count -= old_len - runs.len();
            if let Some(last) = runs.last_mut()
                && to < last.until
            {
                last.until = to;
                // Do not extend this run: it still physically contains the truncated records, whose
                // numbers will be reused.
                self.barrier = self.barrier.max(last.end + 1);
            }
        }
    }

    /// Records a damaged region and ends all runs before it.
    fn add_damage(&mut self, start: u32, end: u32) {
        self.damage.push((start, end));
        self.barrier = end;
    }

    /// Returns the runs of a stream's records that were appended in this segment.
    pub(crate) fn runs(&self, stream: StreamId) -> &[IndexRun] {
        self.streams
            .get(&stream)
            .map_or(&[], |runs| runs.appended.as_slice())
    }

    /// Returns the runs of a stream's records that were relocated here from older segments.
    pub(crate) fn moved_runs(&self, stream: StreamId) -> &[IndexRun] {
        self.streams
            .get(&stream)
            .map_or(&[], |runs| runs.moved.as_slice())
    }

    /// Returns the streams that have records here, each with its appended runs followed by its
    /// relocated runs.
    pub(crate) fn streams(
        &self,
    ) -> impl Iterator<Item = (StreamId, impl Iterator<Item = &IndexRun>)> {
        self.streams
            .iter()
            .map(|(stream, runs)| (*stream, runs.appended.iter().chain(&runs.moved)))
    }

    /// Returns each stream's truncation point in this segment. Empty for an index that was loaded
    /// from a file.
    pub(crate) fn truncations(&self) -> impl Iterator<Item = (StreamId, Seq)> {
        self.truncations
            .iter()
            .map(|(stream, truncated_at)| (*stream, *truncated_at))
    }

    /// Returns one stream's truncation point in this segment.
    pub(crate) fn truncation(&self, stream: StreamId) -> Option<Seq> {
        self.truncations.get(&stream).copied()
    }

    /// Returns the approximate memory usage in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.run_count * size_of::<IndexRun>() + self.streams.len() * 96 + 128
    }

    /// Indexes the operations of a frame. `buffer` is the decompressed frame.
    pub(crate) fn add_frame(&mut self, buffer: &[u8], location: &FrameLocation) {
        self.begin_frame(location);
        let mut pending: Option<PendingIndexRun> = None;
        for op in ops(buffer, FRAME_BYTES, buffer.len()) {
            if !matches!(op.kind, FrameOpKind::Append | FrameOpKind::Move) {
                self.flush(&mut pending, location);
                if matches!(op.kind, FrameOpKind::Rewind | FrameOpKind::Start) {
                    self.rewind(op.stream, op.seq);
                }
                continue;
            }
            match &mut pending {
                Some(pending) if pending.is_continued_by(&op) => {
                    pending.records.next = op.seq.next();
                    pending.end = op.end() as u32;
                }
                _ => {
                    self.flush(&mut pending, location);
                    pending = Some(PendingIndexRun::from_op(&op));
                }
            }
        }
        self.flush(&mut pending, location);
    }

    fn flush(&mut self, pending: &mut Option<PendingIndexRun>, location: &FrameLocation) {
        if let Some(pending) = pending.take() {
            let span = location.span(pending.start, pending.end);
            self.add(
                pending.stream,
                pending.records,
                span,
                pending.kind == FrameOpKind::Move,
            );
        }
    }

    /// Builds an index by scanning a segment up to `end`, verifying every checksum.
    pub(crate) fn build(
        file: &dyn DiskFile,
        header: &SegmentHeader,
        end: Option<u32>,
    ) -> io::Result<Self> {
        let mut index = Self::default();
        let from = header.frames_offset();
        let limits = (header.capacity, end);
        let mut scanner =
            SegmentScanner::new(file, header.seed(), from, header.first_frame, limits);
        loop {
            match scanner.next()? {
                SegmentScanEvent::Intact { offset, frame } => {
                    let bytes = scanner.frame(offset, &frame)?;
                    index.add_frame(bytes, &FrameLocation::new(&frame, offset));
                }
                SegmentScanEvent::Invalid {
                    offset,
                    end,
                    unreadable,
                } => {
                    let region = scanner.bytes(offset, end)?;
                    index.add_salvaged(header, region, offset);
                    index.add_damage(offset, end);
                    index.unreadable |= unreadable;
                }
                SegmentScanEvent::End { .. } => return Ok(index),
            }
        }
    }

    /// Indexes the individually valid records of a damaged region.
    fn add_salvaged(&mut self, header: &SegmentHeader, region: &[u8], offset: u32) {
        for SalvagedOp { op, valid, .. } in salvage(header.seed(), region) {
            if !valid {
                continue;
            }
            let (start, end) = (offset + op.offset as u32, offset + op.end() as u32);
            match op.kind {
                FrameOpKind::Append | FrameOpKind::Move => {
                    // Use one run per record, because the bytes between them cannot be parsed.
                    self.barrier = end;
                    let records = SeqRange {
                        first: op.seq,
                        next: op.seq.next(),
                    };
                    let bytes = end - start;
                    self.add(
                        op.stream,
                        records,
                        RecordByteRange { start, end, bytes },
                        op.kind == FrameOpKind::Move,
                    );
                }
                FrameOpKind::Rewind | FrameOpKind::Start => self.rewind(op.stream, op.seq),
                _ => {}
            }
        }
    }
}

/// Consecutive records of one frame that have not been indexed yet.
struct PendingIndexRun {
    kind: FrameOpKind,
    stream: StreamId,
    records: SeqRange,
    start: u32,
    end: u32,
}

impl PendingIndexRun {
    fn from_op(op: &FrameOp) -> Self {
        Self {
            kind: op.kind,
            stream: op.stream,
            records: SeqRange {
                first: op.seq,
                next: op.seq.next(),
            },
            start: op.offset as u32,
            end: op.end() as u32,
        }
    }

    fn is_continued_by(&self, op: &FrameOp) -> bool {
        self.kind == op.kind
            && self.stream == op.stream
            && self.records.next == op.seq
            && op.end() as u32 - self.start <= RUN_BYTES
    }
}

/// Merges `run` into the preceding run if possible, and returns whether it did.
fn try_merge(last: Option<&mut IndexRun>, run: &IndexRun, barrier: u32) -> bool {
    let Some(last) = last else { return false };
    // Two runs in the same compressed frame have the same offsets.
    let is_close =
        run.start.saturating_sub(last.end) <= RUN_GAP_BYTES_MAX && run.start >= last.start;
    let can_merge = last.until == run.first
        && last.end >= barrier
        && is_close
        && run.end - last.start <= RUN_BYTES;
    if can_merge {
        last.until = run.until;
        last.end = run.end;
        last.bytes += run.bytes;
    }
    can_merge
}

/// Inserts a run of relocated records in order. Records that are already indexed are kept, since
/// both copies are identical.
fn insert_moved_run(runs: &mut Vec<IndexRun>, mut run: IndexRun, barrier: u32) {
    let index = runs.partition_point(|other| other.first <= run.first);
    if let Some(following) = runs.get(index) {
        run.until = run.until.min(following.first);
    }
    if let Some(preceding) = runs[..index].last_mut() {
        if preceding.until >= run.until || try_merge(Some(preceding), &run, barrier) {
            return;
        }
        preceding.until = preceding.until.min(run.first);
    }
    runs.insert(index, run);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_does_not_span_padding_before_group_without_records() {
        let location = |start, end| FrameLocation {
            start,
            end,
            uncompressed_bytes: None,
        };
        let ops_span = |seq| FrameOpSpan {
            kind: FrameOpKind::Append,
            stream: StreamId(1),
            seq: Seq(seq),
            count: 1,
            start: 40,
            end: 140,
        };
        let mut index = SegmentIndex::default();
        index.begin_frame(&location(3 * PAGE_BYTES, 3 * PAGE_BYTES + 140));
        index.add_span(
            &ops_span(0),
            std::iter::empty(),
            &location(3 * PAGE_BYTES, 3 * PAGE_BYTES + 140),
        );
        // A frame without records, such as a trim. The next record is in the same group.
        index.begin_frame(&location(4 * PAGE_BYTES, 4 * PAGE_BYTES + 64));
        let following = location(4 * PAGE_BYTES + 64, 4 * PAGE_BYTES + 204);
        index.begin_frame(&following);
        index.add_span(&ops_span(1), std::iter::empty(), &following);
        assert_eq!(index.runs(StreamId(1)).len(), 2);
    }
}
