//! Frames and their operations. See [`format`](crate::format) for the layout.

use crate::format::compression;
use crate::format::relocation::RecordLocation;
use crate::format::{ChecksumSeed, align8, put_u32, put_u64, seq_at, u32_at, u64_at};
use crate::seq::SeqRange;
use crate::{Seq, StreamId};

/// Size of a frame's header.
pub(crate) const FRAME_BYTES: usize = 40;
/// Size of an operation's header.
pub(crate) const OP_BYTES: usize = 24;

/// Upper bound on frame numbers. Numbering continues from any frame that is read, so this prevents
/// overflow; normal use would not reach it in a thousand years.
const NUMBER_MAX: u64 = u64::MAX / 2;

const MAGIC: u32 = u32::from_le_bytes(*b"HFRM");

/// The kind of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum FrameOpKind {
    Append = 1,
    Declare = 2,
    Remove = 3,
    Trim = 4,
    Rewind = 5,
    Start = 6,
    Set = 7,
    Unset = 8,
    Close = 9,
    /// Relocates a previously appended record to a newer segment.
    Move = 10,
    /// Marks records as lost to damage.
    Lose = 11,
}

impl FrameOpKind {
    fn from_u8(byte: u8) -> Option<Self> {
        Some(match byte {
            1 => Self::Append,
            2 => Self::Declare,
            3 => Self::Remove,
            4 => Self::Trim,
            5 => Self::Rewind,
            6 => Self::Start,
            7 => Self::Set,
            8 => Self::Unset,
            9 => Self::Close,
            10 => Self::Move,
            11 => Self::Lose,
            _ => return None,
        })
    }
}

/// Header of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FrameHeader {
    pub(crate) bytes: u32,
    pub(crate) number: u64,
    pub(crate) durable: u64,
    pub(crate) ops: u32,
    /// Uncompressed size of the payloads, or 0 if the frame is not compressed.
    pub(crate) uncompressed_bytes: u32,
    body_checksum: u32,
}

impl FrameHeader {
    /// Decodes the frame header at the start of `bytes`, if it is valid.
    pub(crate) fn decode(seed: ChecksumSeed, bytes: &[u8]) -> Option<Self> {
        let header = bytes.get(..FRAME_BYTES)?;
        if !is_frame(header) || seed.checksum(&header[..36]) != u32_at(header, 36) {
            return None;
        }
        let frame = Self {
            bytes: u32_at(header, 4),
            number: u64_at(header, 8),
            durable: u64_at(header, 16),
            ops: u32_at(header, 24),
            uncompressed_bytes: u32_at(header, 28),
            body_checksum: u32_at(header, 32),
        };
        let is_plausible = frame.bytes as usize >= FRAME_BYTES
            && frame.bytes.is_multiple_of(8)
            && frame.number <= NUMBER_MAX;
        is_plausible.then_some(frame)
    }

    /// Returns whether the frame at the start of `bytes` is compressed, without validating its
    /// header.
    pub(crate) fn is_compressed(bytes: &[u8]) -> bool {
        u32_at(bytes, 28) != 0
    }

    /// Decompresses a frame into its original form. Returns `None` if it is corrupt.
    pub(crate) fn decompress(&self, seed: ChecksumSeed, bytes: &[u8]) -> Option<Vec<u8>> {
        let (headers, block) = self.compressed_parts(bytes)?;
        let body_bytes = headers.len() + 4 + block.len();
        if seed.checksum(&bytes[FRAME_BYTES..FRAME_BYTES + body_bytes]) != self.body_checksum {
            return None;
        }
        let payloads = compression::decompress(block, self.uncompressed_bytes as usize)?;
        let mut frame = Vec::with_capacity(
            FRAME_BYTES + headers.len() + payloads.len() + 8 * self.ops as usize,
        );
        frame.extend_from_slice(&bytes[..FRAME_BYTES]);
        let mut rest = &payloads[..];
        for op_header in headers.as_chunks::<OP_BYTES>().0 {
            let (payload, remaining) =
                rest.split_at_checked(FrameOp::decode_header(op_header, 0)?.payload_bytes)?;
            frame.extend_from_slice(op_header);
            frame.extend_from_slice(payload);
            frame.resize(align8(frame.len()), 0);
            rest = remaining;
        }
        rest.is_empty().then_some(frame)
    }

    /// Returns the operation headers and the LZ4 block of a compressed frame, without validating
    /// them.
    pub(crate) fn compressed_parts<'a>(&self, bytes: &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
        let body = bytes.get(FRAME_BYTES..)?;
        let headers_bytes = (self.ops as usize).checked_mul(OP_BYTES)?;
        let (headers, rest) = body.split_at_checked(headers_bytes)?;
        let block_bytes = u32_at(rest.get(..4)?, 0) as usize;
        Some((headers, rest.get(4..)?.get(..block_bytes)?))
    }

    /// Returns whether all checksums of an uncompressed frame match.
    pub(crate) fn is_intact(&self, seed: ChecksumSeed, bytes: &[u8]) -> bool {
        let mut checksums = Vec::with_capacity(self.ops.min(1 << 16) as usize * 4);
        let mut offset = FRAME_BYTES;
        for _ in 0..self.ops {
            let Some(op) = FrameOp::decode(bytes, offset) else {
                return false;
            };
            if !op.is_valid(seed, bytes) {
                return false;
            }
            checksums.extend_from_slice(&bytes[offset + 20..offset + 24]);
            offset = op.end();
        }
        offset == bytes.len() && seed.checksum(&checksums) == self.body_checksum
    }
}

/// Returns whether `bytes` starts with the frame magic.
pub(crate) fn is_frame(bytes: &[u8]) -> bool {
    bytes.len() >= 4 && u32_at(bytes, 0) == MAGIC
}

/// Returns whether `bytes` may start with a frame header that has at most one flipped bit.
pub(crate) fn may_be_frame(bytes: &[u8]) -> bool {
    bytes.len() >= FRAME_BYTES && (u32_at(bytes, 0) ^ MAGIC).count_ones() <= 1
}

/// An operation within a buffer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FrameOp {
    pub(crate) kind: FrameOpKind,
    pub(crate) stream: StreamId,
    pub(crate) seq: Seq,
    /// Offset of the operation in the buffer.
    pub(crate) offset: usize,
    pub(crate) payload_bytes: usize,
}

impl FrameOp {
    /// Decodes the operation header at the given offset without verifying its checksum. Requires
    /// the payload to be within the buffer.
    pub(crate) fn decode(buffer: &[u8], offset: usize) -> Option<Self> {
        let op = Self::decode_header(buffer.get(offset..)?, offset)?;
        (op.end() <= buffer.len()).then_some(op)
    }

    /// Decodes the operation header at the start of `bytes` without verifying its checksum. The
    /// payload may extend past `bytes`.
    pub(crate) fn decode_header(bytes: &[u8], offset: usize) -> Option<Self> {
        let header = bytes.get(..OP_BYTES)?;
        if header[1..4] != [0; 3] {
            return None;
        }
        Some(Self {
            kind: FrameOpKind::from_u8(header[0])?,
            stream: StreamId(u32_at(header, 16)),
            seq: seq_at(header, 8),
            offset,
            payload_bytes: u32_at(header, 4) as usize,
        })
    }

    pub(crate) fn payload(self, buffer: &[u8]) -> &[u8] {
        &buffer[self.payload_offset()..self.payload_offset() + self.payload_bytes]
    }

    pub(crate) fn payload_offset(self) -> usize {
        self.offset + OP_BYTES
    }

    /// Returns the offset of the next operation.
    pub(crate) fn end(self) -> usize {
        align8(self.payload_offset() + self.payload_bytes)
    }

    /// Returns whether the checksum matches the header and payload.
    pub(crate) fn is_valid(self, seed: ChecksumSeed, buffer: &[u8]) -> bool {
        let mut header = [0; 20];
        header.copy_from_slice(&buffer[self.offset..self.offset + 20]);
        let checksum = seed.operation_checksum(header, crc32fast::hash(self.payload(buffer)));
        checksum == u32_at(buffer, self.offset + 20)
    }

    /// Returns the records that a `Move` in `segment` or a `Lose` affects, and their new location.
    pub(crate) fn relocation(
        self,
        buffer: &[u8],
        segment: u64,
    ) -> Option<(SeqRange, RecordLocation)> {
        let first = self.seq;
        if self.kind == FrameOpKind::Move {
            let next = first.next();
            return Some((SeqRange { first, next }, RecordLocation::Segment(segment)));
        }
        let payload = self.payload(buffer);
        (payload.len() == 16).then(|| {
            let next = seq_at(payload, 0);
            (
                SeqRange { first, next },
                RecordLocation::Lost(u64_at(payload, 8)),
            )
        })
    }

    /// Decodes the register name and value from the payload of a `Set`.
    pub(crate) fn register(payload: &[u8]) -> Option<(&str, &[u8])> {
        let name_bytes = usize::from(u16::from_le_bytes([*payload.first()?, *payload.get(1)?]));
        let (name, value) = payload.get(2..)?.split_at_checked(name_bytes)?;
        Some((std::str::from_utf8(name).ok()?, value))
    }
}

/// Iterates over consecutive operations in a buffer without verifying them, stopping at the first
/// undecodable one.
pub(crate) fn ops(buffer: &[u8], from: usize, to: usize) -> impl Iterator<Item = FrameOp> {
    let mut offset = from;
    std::iter::from_fn(move || {
        if offset >= to {
            return None;
        }
        let op = FrameOp::decode(buffer, offset)?;
        offset = op.end();
        Some(op)
    })
}

/// Writes an operation's header. Its checksum field holds the payload's CRC-32 until the frame is
/// sealed.
pub(crate) fn put_op(buffer: &mut [u8], op: FrameOp) {
    let payload_crc = crc32fast::hash(op.payload(buffer));
    buffer[op.offset..op.payload_offset()].copy_from_slice(&op_header(op, payload_crc));
}

pub(crate) fn op_header(op: FrameOp, payload_crc: u32) -> [u8; OP_BYTES] {
    let mut header = [0; OP_BYTES];
    header[0] = op.kind as u8;
    put_u32(&mut header, 4, op.payload_bytes as u32);
    put_u64(&mut header, 8, op.seq.0);
    put_u32(&mut header, 16, op.stream.0);
    put_u32(&mut header, 20, payload_crc);
    header
}

/// Fills in a frame's number and checksums. `on_append` supplies the sequence number of each
/// append, in order.
pub(crate) fn seal(
    seed: ChecksumSeed,
    frame: &mut [u8],
    numbers: (u64, u64),
    checksums: &mut Vec<u8>,
    on_append: impl FnMut(FrameOp) -> Seq,
) {
    seal_parts(seed, frame, &mut [], numbers, checksums, on_append);
}

/// The same for a frame that goes on with detached records, given their headers.
pub(crate) fn seal_parts(
    seed: ChecksumSeed,
    frame: &mut [u8],
    detached: &mut [[u8; OP_BYTES]],
    (number, durable): (u64, u64),
    checksums: &mut Vec<u8>,
    mut on_append: impl FnMut(FrameOp) -> Seq,
) {
    checksums.clear();
    let mut seal_op = |op: FrameOp, header: &mut [u8]| {
        if op.kind == FrameOpKind::Append {
            put_u64(header, 8, on_append(op).0);
        }
        let mut fields = [0; 20];
        fields.copy_from_slice(&header[..20]);
        let checksum = seed.operation_checksum(fields, u32_at(header, 20));
        put_u32(header, 20, checksum);
        checksums.extend_from_slice(&checksum.to_le_bytes());
        op.end()
    };

    let mut offset = FRAME_BYTES;
    while let Some(op) = FrameOp::decode(frame, offset) {
        offset = seal_op(op, &mut frame[offset..]);
    }
    let mut end = frame.len();
    for header in detached {
        let op = FrameOp::decode_header(header, end).expect("the batch has encoded it");
        end = seal_op(op, header);
    }

    let bytes = end as u32;
    put_u32(frame, 0, MAGIC);
    put_u32(frame, 4, bytes);
    put_u64(frame, 8, number);
    put_u64(frame, 16, durable);
    put_u32(frame, 24, (checksums.len() / 4) as u32);
    seal_header(seed, frame, 0, seed.checksum(checksums));
}

/// Returns the stored form of a decompressed frame whose payloads have changed, at its former length.
/// Returns `None` if it no longer compresses to that.
pub(crate) fn reseal(
    seed: ChecksumSeed,
    header: &FrameHeader,
    mut frame: Vec<u8>,
) -> Option<Vec<u8>> {
    let mut offset = FRAME_BYTES;
    while let Some(op) = FrameOp::decode(&frame, offset) {
        put_op(&mut frame, op);
        offset = op.end();
    }
    seal(
        seed,
        &mut frame,
        (header.number, header.durable),
        &mut Vec::new(),
        |op| op.seq,
    );
    if header.uncompressed_bytes == 0 {
        return Some(frame);
    }

    let is_compressed = compress_frame(
        seed,
        &mut frame,
        0,
        &mut compression::FrameCompressor::default(),
    );
    if !is_compressed || frame.len() > header.bytes as usize {
        return None;
    }
    frame.resize(header.bytes as usize, 0);
    put_u32(&mut frame, 4, header.bytes);
    let body_checksum = u32_at(&frame, 32);
    seal_header(seed, &mut frame, header.uncompressed_bytes, body_checksum);
    Some(frame)
}

fn seal_header(seed: ChecksumSeed, frame: &mut [u8], uncompressed_bytes: u32, body_checksum: u32) {
    put_u32(frame, 28, uncompressed_bytes);
    put_u32(frame, 32, body_checksum);
    let checksum = seed.checksum(&frame[..36]);
    put_u32(frame, 36, checksum);
}

/// Compresses the payloads of a sealed frame that extends from the given offset to the end of the
/// buffer. Returns `false` and leaves the frame unchanged if compression is not worthwhile.
pub(crate) fn compress_frame(
    seed: ChecksumSeed,
    buffer: &mut Vec<u8>,
    offset: usize,
    compressor: &mut compression::FrameCompressor,
) -> bool {
    let body_offset = offset + FRAME_BYTES;
    let payloads = ops(buffer, body_offset, buffer.len()).map(|op| op.payload(buffer));
    let Some((payload_bytes, block)) = compressor.compress(payloads) else {
        return false;
    };
    // Move all operation headers ahead of the payloads.
    let (mut from, mut to) = (body_offset, body_offset);
    while let Some(op) = FrameOp::decode(buffer, from) {
        buffer.copy_within(from..from + OP_BYTES, to);
        from = op.end();
        to += OP_BYTES;
    }
    buffer.truncate(to);
    buffer.extend_from_slice(&(block.len() as u32).to_le_bytes());
    buffer.extend_from_slice(block);
    let checksum = seed.checksum(&buffer[body_offset..]);
    buffer.resize(offset + align8(buffer.len() - offset), 0);
    let bytes = (buffer.len() - offset) as u32;
    let frame = &mut buffer[offset..];
    put_u32(frame, 4, bytes);
    seal_header(seed, frame, payload_bytes as u32, checksum);
    true
}
