//! How long a sink's records have been failing, so that a restart does not reset their time.
//!
//! The register has three u64 for each record: its sequence number, its part, and milliseconds.

use std::{collections::BTreeMap, time::Duration};

use super::settled::RecordId;

/// A register holds 64 KiB (I9). The newest records are left out.
const RECORDS_MAX: usize = 2_048;

pub(crate) type FailureClocks = BTreeMap<RecordId, Duration>;

pub(crate) fn encode(clocks: &FailureClocks) -> Option<Vec<u8>> {
    let bytes = clocks
        .iter()
        .take(RECORDS_MAX)
        .flat_map(|(id, elapsed)| [id.seq, id.part as u64, elapsed.as_millis() as u64])
        .flat_map(u64::to_le_bytes);
    (!clocks.is_empty()).then(|| bytes.collect())
}

pub(crate) fn decode(bytes: &[u8]) -> FailureClocks {
    let (words, _) = bytes.as_chunks::<8>();
    let (entries, _) = words.as_chunks::<3>();
    entries
        .iter()
        .map(|entry| {
            let [seq, part, ms] = entry.map(u64::from_le_bytes);
            (
                RecordId {
                    seq,
                    part: part as usize,
                },
                Duration::from_millis(ms),
            )
        })
        .collect()
}
