//! Row versions, which order the changes to a row (I4).
//!
//! | Bits | Content |
//! |---|---|
//! | 44 | The version epoch: the owner's epoch, raised above any that the target has seen |
//! | 64 | The message's sequence number |
//! | 20 | The record's index among those that steps made from that message |
//!
//! The epoch is raised whenever the sink reconnects. A request that lands late therefore loses to
//! everything written since, and sequence numbers may start over.

use hermod_sdk::SinkRecord;

const INDEX_BITS: u32 = 20;
const EPOCH_SHIFT: u32 = u64::BITS + INDEX_BITS;

/// Epochs are Unix times in milliseconds, so this is in the year 2527.
pub(super) const EPOCH_MAX: u64 = epoch_of(u128::MAX);

/// Returns the version of the first record with a sequence number.
pub(super) fn first_version(epoch: u64, seq: u64) -> u128 {
    (u128::from(epoch) << EPOCH_SHIFT) | (u128::from(seq) << INDEX_BITS)
}

/// Returns strictly increasing versions, one for each record.
pub(super) fn versions(epoch: u64, records: &[SinkRecord]) -> impl Iterator<Item = u128> {
    let mut previous = 0;
    records.iter().map(move |record| {
        previous = first_version(epoch, record.seq).max(previous + 1);
        previous
    })
}

pub(super) const fn epoch_of(version: u128) -> u64 {
    (version >> EPOCH_SHIFT) as u64
}
