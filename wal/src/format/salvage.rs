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

    fn damaged(decoded: Option<FrameOp>, corrected: Option<FrameOp>) -> Option<Self> {
        // A damaged length cannot be used to find the next operation.
        let decoded = decoded.filter(|decoded| {
            corrected.is_none_or(|corrected| corrected.payload_bytes == decoded.payload_bytes)
        });
        Some(Self {
            op: decoded.or(corrected)?,
            valid: false,
            alternative: corrected,
        })
    }
}

/// Returns the operations that can be recovered from the damaged frames in `region`.
pub(crate) fn salvage(seed: ChecksumSeed, region: &[u8]) -> Vec<SalvagedOp> {
    let mut ops = Vec::new();
    let mut offset = 0;
    while offset + 8 <= region.len() {
        if let Some(end) = salvage_frame(seed, region, offset, &mut ops) {
            offset = end;
            continue;
        }
        match FrameOp::decode(region, offset) {
            Some(op) if op.is_valid(seed, region) => {
                ops.push(SalvagedOp::valid(op));
                offset = op.end();
            }
            _ => offset += 8,
        }
    }
    ops.retain(|salvaged| salvaged.op.kind != FrameOpKind::Close || salvaged.alternative.is_some());
    ops
}

/// Salvages a frame whose header is recoverable and whose operations chain correctly. Returns the
/// end of the frame.
fn salvage_frame(
    seed: ChecksumSeed,
    region: &[u8],
    offset: usize,
    out: &mut Vec<SalvagedOp>,
) -> Option<usize> {
    if !may_be_frame(&region[offset..]) {
        return None;
    }
    let header = &region[offset..offset + FRAME_BYTES];
    let frame = correct_single_bit(header, |header| FrameHeader::decode(seed, header))?;
    let end = offset + frame.bytes as usize;
    let bytes = region.get(..end)?;
    if frame.uncompressed_bytes > 0 {
        out.extend(salvage_compressed(seed, &frame, &bytes[offset..]));
        return Some(end);
    }
    let (mut ops, mut op_offset) = (Vec::new(), offset + FRAME_BYTES);
    while op_offset < end {
        let salvaged = salvage_operation(seed, bytes, op_offset)?;
        op_offset = salvaged.op.end();
        ops.push(salvaged);
    }
    if ops.len() != frame.ops as usize || op_offset != end {
        return None;
    }
    out.extend(ops);
    Some(end)
}

fn salvage_operation(seed: ChecksumSeed, bytes: &[u8], offset: usize) -> Option<SalvagedOp> {
    let op = FrameOp::decode(bytes, offset);
    if let Some(op) = op.filter(|op| op.is_valid(seed, bytes)) {
        return Some(SalvagedOp::valid(op));
    }
    let (header, payload_start) = bytes[offset..].split_at_checked(OP_BYTES)?;
    SalvagedOp::damaged(op, correct_op_header(seed, header, payload_start, offset))
}

/// Salvages the operation headers of a compressed frame, which identify the lost records. No
/// payload can be recovered.
fn salvage_compressed(seed: ChecksumSeed, frame: &FrameHeader, bytes: &[u8]) -> Vec<SalvagedOp> {
    let headers = bytes[FRAME_BYTES..].as_chunks::<OP_BYTES>().0.iter();
    let parts = frame.compressed_parts(bytes);
    let payloads = parts
        .and_then(|(_, block)| compression::decompress(block, frame.uncompressed_bytes as usize));
    let mut rest = payloads.as_deref();
    let ops = headers.take(frame.ops as usize).map_while(|header| {
        let corrected = rest.and_then(|rest| correct_op_header(seed, header, rest, 0));
        let salvaged = SalvagedOp::damaged(FrameOp::decode_header(header, 0), corrected)?;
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
    offset: usize,
) -> Option<FrameOp> {
    const CHECKSUM_OFFSET: usize = 20;
    let mut cached_crc = (usize::MAX, 0);
    correct_single_bit(header, |header| {
        let op = FrameOp::decode_header(header, offset)?;
        if cached_crc.0 != op.payload_bytes {
            cached_crc = (
                op.payload_bytes,
                crc32fast::hash(payload_start.get(..op.payload_bytes)?),
            );
        }
        let mut covered = [0; CHECKSUM_OFFSET];
        covered.copy_from_slice(&header[..CHECKSUM_OFFSET]);
        (seed.operation_checksum(covered, cached_crc.1) == u32_at(header, CHECKSUM_OFFSET))
            .then_some(op)
    })
}

/// Decodes a header as is, or else with each single bit flipped in turn. Only one flip can satisfy
/// the checksum.
fn correct_single_bit<T>(header: &[u8], mut decode: impl FnMut(&[u8]) -> Option<T>) -> Option<T> {
    let mut candidate = header.to_vec();
    decode(&candidate).or_else(|| {
        (0..8 * header.len()).find_map(|bit| {
            candidate[bit / 8] ^= 1 << (bit % 8);
            let decoded = decode(&candidate);
            candidate[bit / 8] ^= 1 << (bit % 8);
            decoded
        })
    })
}
