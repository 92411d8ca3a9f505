//! Recovers what can be recovered from damaged frames (I6).

use crate::format::compression;
use crate::format::frame::{
    FRAME_BYTES, FrameHeader, FrameOp, FrameOpKind, OP_BYTES, may_be_frame,
};
use crate::format::{ChecksumSeed, u32_at};

/// An operation found in a damaged region.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SalvagedOp {
    pub(crate) op: FrameOp,
    /// Whether the operation's own checksum matches. If not, the header is what an otherwise intact
    /// frame holds at this position.
    pub(crate) valid: bool,
    /// Another possible reading of the operation. After a single bit flip, a version 1 checksum
    /// cannot always tell whether the flip is in the header or at the end of the payload.
    pub(crate) alternative: Option<FrameOp>,
}

impl SalvagedOp {
    fn valid(op: FrameOp) -> Self {
        Self {
            op,
            valid: true,
            alternative: None,
        }
    }

    fn damaged(found: Option<FrameOp>, corrected: Option<FrameOp>) -> Option<Self> {
        // A damaged length cannot be used to find the next operation.
        let found = found.filter(|found| {
            corrected.is_none_or(|corrected| corrected.payload_bytes == found.payload_bytes)
        });
        Some(Self {
            op: found.or(corrected)?,
            valid: false,
            alternative: corrected,
        })
    }
}

/// Returns the operations that can be recovered from the damaged frames in `region`.
pub(crate) fn salvage(seed: ChecksumSeed, region: &[u8]) -> Vec<SalvagedOp> {
    let mut found = Vec::new();
    let mut at = 0;
    while at + 8 <= region.len() {
        if let Some(end) = salvage_frame(seed, region, at, &mut found) {
            at = end;
            continue;
        }
        match FrameOp::decode(region, at) {
            Some(op) if op.is_valid(seed, region) => {
                found.push(SalvagedOp::valid(op));
                at = op.end();
            }
            _ => at += 8,
        }
    }
    found.retain(|salvaged| {
        salvaged.op.kind != FrameOpKind::Close || salvaged.alternative.is_some()
    });
    found
}

/// Salvages a frame whose header is recoverable and whose operations chain correctly. Returns the
/// end of the frame.
fn salvage_frame(
    seed: ChecksumSeed,
    region: &[u8],
    at: usize,
    found: &mut Vec<SalvagedOp>,
) -> Option<usize> {
    if !may_be_frame(&region[at..]) {
        return None;
    }
    let header = &region[at..at + FRAME_BYTES];
    let frame = correct_single_bit(header, |header| FrameHeader::decode(seed, header))?;
    let end = at + frame.bytes as usize;
    let bytes = region.get(..end)?;
    if frame.uncompressed_bytes > 0 {
        found.extend(salvage_compressed(seed, &frame, &bytes[at..]));
        return Some(end);
    }
    let (mut ops, mut next) = (Vec::new(), at + FRAME_BYTES);
    while next < end {
        let salvaged = salvage_operation(seed, bytes, next)?;
        next = salvaged.op.end();
        ops.push(salvaged);
    }
    if ops.len() != frame.ops as usize || next != end {
        return None;
    }
    found.extend(ops);
    Some(end)
}

fn salvage_operation(seed: ChecksumSeed, bytes: &[u8], at: usize) -> Option<SalvagedOp> {
    let op = FrameOp::decode(bytes, at);
    if let Some(op) = op.filter(|op| op.is_valid(seed, bytes)) {
        return Some(SalvagedOp::valid(op));
    }
    let (header, payload_start) = bytes[at..].split_at_checked(OP_BYTES)?;
    SalvagedOp::damaged(op, correct_op_header(seed, header, payload_start, at))
}

/// Salvages the operation headers of a compressed frame, which identify the lost records. No
/// payload can be recovered.
fn salvage_compressed(seed: ChecksumSeed, frame: &FrameHeader, bytes: &[u8]) -> Vec<SalvagedOp> {
    let headers = bytes[FRAME_BYTES..].chunks_exact(OP_BYTES);
    let parts = frame.compressed_parts(bytes);
    let payloads = parts
        .and_then(|(_, block)| compression::decompress(block, frame.uncompressed_bytes as usize));
    let mut rest = payloads.as_deref();
    let ops = headers.take(frame.ops as usize).map_while(|head| {
        let corrected = rest.and_then(|rest| correct_op_header(seed, head, rest, 0));
        let salvaged = SalvagedOp::damaged(FrameOp::decode_header(head, 0), corrected)?;
        rest = rest.and_then(|rest| rest.get(salvaged.op.payload_bytes..));
        Some(salvaged)
    });
    ops.collect()
}

/// Recovers an operation header that has at most one flipped bit. The third argument starts with
/// the operation's payload.
fn correct_op_header(
    seed: ChecksumSeed,
    header: &[u8],
    payload_start: &[u8],
    at: usize,
) -> Option<FrameOp> {
    const CHECKSUM_OFFSET: usize = 20;
    let mut payload = (usize::MAX, 0);
    correct_single_bit(header, |header| {
        let op = FrameOp::decode_header(header, at)?;
        if payload.0 != op.payload_bytes {
            payload = (
                op.payload_bytes,
                crc32fast::hash(payload_start.get(..op.payload_bytes)?),
            );
        }
        let mut checked = [0; CHECKSUM_OFFSET];
        checked.copy_from_slice(&header[..CHECKSUM_OFFSET]);
        (seed.operation_checksum(checked, payload.1) == u32_at(header, CHECKSUM_OFFSET))
            .then_some(op)
    })
}

/// Decodes a header as is, or else with each single bit flipped in turn. Only one flip can satisfy
/// the checksum.
fn correct_single_bit<T>(header: &[u8], mut read: impl FnMut(&[u8]) -> Option<T>) -> Option<T> {
    let mut candidate = header.to_vec();
    read(&candidate).or_else(|| {
        (0..8 * header.len()).find_map(|bit| {
            candidate[bit / 8] ^= 1 << (bit % 8);
            let found = read(&candidate);
            candidate[bit / 8] ^= 1 << (bit % 8);
            found
        })
    })
}
