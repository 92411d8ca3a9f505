//! Incompressible 1 KiB records, and the frame format that the references use for them.

use rand::{Rng as _, SeedableRng as _, rngs::StdRng};

/// Size of a record.
pub(crate) const RECORD_BYTES: usize = 1024;

/// Frame overhead per record: length and CRC-32.
pub(crate) const FRAME_BYTES: usize = 8;

/// Number of distinct records. They total 256 KiB, which fits in a core's L2 cache.
const COUNT: usize = 256;

/// Generates the records, identical in every run.
pub(crate) fn records() -> Vec<Vec<u8>> {
    let mut rng = StdRng::seed_from_u64(1);
    let record = |_| {
        let mut bytes = vec![0; RECORD_BYTES];
        rng.fill_bytes(&mut bytes);
        bytes
    };
    (0..COUNT).map(record).collect()
}

/// Appends a framed record to `frames`.
pub(crate) fn frame(frames: &mut Vec<u8>, payload: &[u8]) {
    frames.extend_from_slice(&(payload.len() as u32).to_le_bytes());
    frames.extend_from_slice(&crc32fast::hash(payload).to_le_bytes());
    frames.extend_from_slice(payload);
}

/// Replaces the contents of `frames` with the group at the given index, which has `count` records.
pub(crate) fn frame_group(
    frames: &mut Vec<u8>,
    records: &[Vec<u8>],
    count: usize,
    group_index: usize,
) {
    frames.clear();
    for n in group_index * count..(group_index + 1) * count {
        frame(frames, &records[n % records.len()]);
    }
}

/// Returns the number of framed records that fit in `bytes`.
pub(crate) const fn framed_within(bytes: usize) -> usize {
    bytes / (RECORD_BYTES + FRAME_BYTES)
}
