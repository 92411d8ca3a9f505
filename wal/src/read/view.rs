//! Extracts records from a segment file.

use bytes::{Bytes, BytesMut};

use super::record::{LogStreamRecord, RecordReadRequest};
use crate::Seq;
use crate::disk::DiskFile;
use crate::format::ChecksumSeed;
use crate::format::frame::{
    FRAME_BYTES, FrameHeader, FrameOp, FrameOpKind, OP_BYTES, is_frame, ops,
};
use crate::segment::index::IndexRun;

/// Minimum size of a file read. Records are zero-copy slices of the chunk.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNK_BYTES_MAX: usize = 256 << 10;

/// A segment file from which records are being read.
#[derive(Clone, Copy)]
pub(crate) struct SegmentFileView<'a> {
    pub(crate) number: u64,
    pub(crate) seed: ChecksumSeed,
    pub(crate) file: &'a dyn DiskFile,
    /// Whether the segment is sealed, which allows reading ahead.
    pub(crate) sealed: bool,
}

/// A read-ahead buffer.
#[derive(Debug, Default)]
pub(crate) struct ReadAheadChunk {
    segment: u64,
    offset: u32,
    bytes: Bytes,
    /// The most recently decompressed frame: segment, offset, on-disk size and contents.
    decompressed: Option<(u64, u32, u32, Bytes)>,
}

/// Why records were not found at their indexed location.
pub(crate) enum RunReadError {
    /// The index has no such record.
    Missing,
    /// The bytes at this offset are corrupt.
    Corrupt(u32),
    Io(std::io::Error),
}

/// Collects the records for one read request.
struct RecordCollector {
    request: RecordReadRequest,
    next: Seq,
    bytes: usize,
    records: Vec<LogStreamRecord>,
}

impl RecordCollector {
    /// Adds the record of `op`, slicing it from `buffer`. Returns `false` if it would exceed the
    /// limit.
    fn try_push(&mut self, op: FrameOp, buffer: &Bytes) -> bool {
        let limit = self.request.limit;
        let exceeds_limit =
            self.records.len() >= limit.records || self.bytes + op.payload_bytes > limit.bytes;
        if exceeds_limit && !self.records.is_empty() {
            return false;
        }
        let payload = buffer.slice(op.payload_offset()..op.payload_offset() + op.payload_bytes);
        self.bytes += op.payload_bytes;
        self.records.push(LogStreamRecord {
            seq: op.seq,
            payload,
        });
        self.next = op.seq.next();
        true
    }
}

impl SegmentFileView<'_> {
    /// Reads the records that `runs` index.
    pub(crate) fn read(
        &self,
        request: RecordReadRequest,
        runs: &[IndexRun],
        bound: Seq,
        chunk: &mut ReadAheadChunk,
    ) -> Result<Vec<LogStreamRecord>, RunReadError> {
        let mut collector = RecordCollector {
            request,
            next: request.from,
            bytes: 0,
            records: Vec::new(),
        };
        for run in &runs[runs.partition_point(|run| run.until <= request.from)..] {
            if run.first > collector.next || collector.next >= bound {
                break;
            }
            match self.read_run(run, run.until.min(bound), chunk, &mut collector) {
                Ok(true) => {}
                Ok(false) => break,
                // Return the valid records read so far; the next call reports the error.
                Err(_) if !collector.records.is_empty() => break,
                Err(error) => return Err(error),
            }
        }
        if collector.records.is_empty() {
            Err(RunReadError::Missing)
        } else {
            Ok(collector.records)
        }
    }

    /// Reads one run. Returns `false` once the limit is reached.
    fn read_run(
        &self,
        run: &IndexRun,
        until: Seq,
        chunk: &mut ReadAheadChunk,
        collector: &mut RecordCollector,
    ) -> Result<bool, RunReadError> {
        let (mut offset, mut seq) = (run.start, run.first);
        while seq < until {
            if offset >= run.end {
                return Err(RunReadError::Corrupt(offset));
            }
            let wanted_bytes = collector
                .request
                .limit
                .bytes
                .saturating_sub(collector.bytes);
            let start = chunk.load(self, offset, OP_BYTES, run.end, wanted_bytes)?;
            if is_frame(&chunk.bytes[start..]) {
                let start = chunk.load(self, offset, FRAME_BYTES, run.end, wanted_bytes)?;
                if FrameHeader::is_compressed(&chunk.bytes[start..]) {
                    let (frame_bytes, frame) =
                        chunk.decompress_frame(self, offset, run.end, wanted_bytes)?;
                    if !read_decompressed_frame(&frame, run, until, &mut seq, collector) {
                        return Ok(false);
                    }
                    offset += frame_bytes;
                } else {
                    offset += FRAME_BYTES as u32;
                }
                continue;
            }
            let Some(op) = FrameOp::decode_header(&chunk.bytes[start..], start) else {
                return Err(RunReadError::Corrupt(offset));
            };
            let op_bytes = op.end() - start;
            if op_bytes as u64 > u64::from(run.end - offset) {
                return Err(RunReadError::Corrupt(offset));
            }
            if belongs_to_run(&op, run, collector) && op.seq == seq {
                if seq >= collector.next {
                    let start = chunk.load(self, offset, op_bytes, run.end, wanted_bytes)?;
                    let op = FrameOp {
                        offset: start,
                        ..op
                    };
                    // Always verify the checksum, even if the record was read before.
                    if !op.is_valid(self.seed, &chunk.bytes) {
                        return Err(RunReadError::Corrupt(offset));
                    }
                    if !collector.try_push(op, &chunk.bytes) {
                        return Ok(false);
                    }
                }
                seq = seq.next();
            }
            offset += op_bytes as u32;
        }
        Ok(true)
    }
}

/// Returns whether an operation belongs to the run.
fn belongs_to_run(op: &FrameOp, run: &IndexRun, collector: &RecordCollector) -> bool {
    let kind = if run.moved {
        FrameOpKind::Move
    } else {
        FrameOpKind::Append
    };
    op.kind == kind && op.stream == collector.request.stream
}

/// Collects a run's records from a verified, decompressed frame. Returns `false` once the limit is
/// reached.
fn read_decompressed_frame(
    frame: &Bytes,
    run: &IndexRun,
    until: Seq,
    seq: &mut Seq,
    collector: &mut RecordCollector,
) -> bool {
    let mut run_ops: Vec<FrameOp> = Vec::new();
    for op in ops(frame, FRAME_BYTES, frame.len()) {
        let is_same_stream = op.stream == collector.request.stream;
        if is_same_stream && matches!(op.kind, FrameOpKind::Rewind | FrameOpKind::Start) {
            // These sequence numbers were reused within the same batch.
            run_ops.retain(|earlier| earlier.seq < op.seq);
        } else if belongs_to_run(&op, run, collector) {
            run_ops.push(op);
        }
    }
    for op in run_ops.into_iter().filter(|op| op.seq < until) {
        if op.seq != *seq {
            continue;
        }
        if op.seq >= collector.next && !collector.try_push(op, frame) {
            return false;
        }
        *seq = seq.next();
    }
    true
}

impl ReadAheadChunk {
    /// Ensures that `bytes` bytes at the given file offset are buffered, and returns their position
    /// in `self.bytes`. The last argument controls how far to read ahead.
    fn load(
        &mut self,
        view: &SegmentFileView<'_>,
        offset: u32,
        bytes: usize,
        end: u32,
        wanted_bytes: usize,
    ) -> Result<usize, RunReadError> {
        if self.segment == view.number && offset >= self.offset {
            let start = (offset - self.offset) as usize;
            if self.bytes.len() >= start + bytes {
                return Ok(start);
            }
        }
        let read_ahead = wanted_bytes.clamp(CHUNK_BYTES, CHUNK_BYTES_MAX).max(bytes);
        let remaining = (end - offset) as usize;
        let read_len = if view.sealed {
            read_ahead
        } else {
            read_ahead.min(remaining)
        };
        // Reuse the previous allocation if no record references it anymore.
        let reusable = std::mem::take(&mut self.bytes).try_into_mut();
        let mut buffer = reusable.map_or_else(|_| Vec::new(), into_empty_vec);
        let mut result = view
            .file
            .read_into(&mut buffer, read_len, u64::from(offset));
        if result.is_err() && read_len > remaining {
            // The read-ahead region past the run may be unreadable.
            result = view
                .file
                .read_into(&mut buffer, remaining, u64::from(offset));
        }
        result.map_err(RunReadError::Io)?;
        self.segment = view.number;
        self.offset = offset;
        self.bytes = buffer.into();
        if self.bytes.len() < bytes {
            return Err(RunReadError::Corrupt(offset));
        }
        Ok(0)
    }

    /// Returns the on-disk size and decompressed contents of the frame at the given file offset.
    fn decompress_frame(
        &mut self,
        view: &SegmentFileView<'_>,
        frame_offset: u32,
        end: u32,
        wanted_bytes: usize,
    ) -> Result<(u32, Bytes), RunReadError> {
        if let Some((segment, offset, frame_bytes, frame)) = &self.decompressed
            && (*segment, *offset) == (view.number, frame_offset)
        {
            return Ok((*frame_bytes, frame.clone()));
        }
        let start = self.load(view, frame_offset, FRAME_BYTES, end, wanted_bytes)?;
        let frame = FrameHeader::decode(view.seed, &self.bytes[start..])
            .ok_or(RunReadError::Corrupt(frame_offset))?;
        if frame.bytes > end - frame_offset {
            return Err(RunReadError::Corrupt(frame_offset));
        }
        let start = self.load(view, frame_offset, frame.bytes as usize, end, wanted_bytes)?;
        let bytes = &self.bytes[start..start + frame.bytes as usize];
        let decompressed = frame
            .decompress(view.seed, bytes)
            .ok_or(RunReadError::Corrupt(frame_offset))?;
        let decompressed = Bytes::from(decompressed);
        self.decompressed = Some((view.number, frame_offset, frame.bytes, decompressed.clone()));
        Ok((frame.bytes, decompressed))
    }
}

/// Clears a buffer and returns its allocation.
fn into_empty_vec(mut buffer: BytesMut) -> Vec<u8> {
    buffer.clear();
    buffer.into()
}
