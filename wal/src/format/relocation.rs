//! Tracks records that are no longer in the segment they were appended to, because they were
//! relocated from an old segment or lost.

use crate::Seq;
use crate::format::{seq_at, u64_at};
use crate::seq::SeqRange;

/// Encoded size of one part in the table.
pub(crate) const PART_BYTES: usize = 24;
/// Maximum number of parts per stream. The table stores the count as a `u16`.
pub(crate) const PARTS_MAX: usize = 60_000;

const LOST_FLAG: u64 = 1 << 63;

/// The current location of relocated or lost records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RecordLocation {
    /// The records were moved to this segment.
    Segment(u64),
    /// The records were lost to damage in this segment (I6), or 0 if it is unknown.
    Lost(u64),
}

/// A range of consecutive records with the same location.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RelocatedRange {
    pub(crate) records: SeqRange,
    pub(crate) location: RecordLocation,
}

/// A stream's relocated and lost records, ordered by sequence number. All other records are where
/// they were appended.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct RelocationMap(Vec<RelocatedRange>);

impl RelocationMap {
    /// Sets the location of `records`, replacing any earlier one.
    pub(crate) fn insert(&mut self, records: SeqRange, location: RecordLocation) {
        if records.is_empty() {
            return;
        }
        let from = self
            .0
            .partition_point(|part| part.records.next <= records.first);
        let to = self
            .0
            .partition_point(|part| part.records.first < records.next);
        let overlapped = self.0.get(from..to.max(from)).unwrap_or_default();
        let head = overlapped.first().map(|part| RelocatedRange {
            records: SeqRange {
                next: records.first,
                ..part.records
            },
            ..*part
        });
        let tail = overlapped.last().map(|part| RelocatedRange {
            records: SeqRange {
                first: records.next,
                ..part.records
            },
            ..*part
        });
        let parts = [head, Some(RelocatedRange { records, location }), tail];
        let parts = parts
            .into_iter()
            .flatten()
            .filter(|part| !part.records.is_empty());
        self.0.splice(from..to.max(from), parts);
        self.0.dedup_by(|part, previous| {
            let is_contiguous =
                previous.records.next == part.records.first && previous.location == part.location;
            if is_contiguous {
                previous.records.next = part.records.next;
            }
            is_contiguous
        });
    }

    /// Drops the entries outside the stream's retained range.
    pub(crate) fn clip(&mut self, retained: SeqRange) {
        self.0.retain_mut(|part| {
            part.records.first = part.records.first.max(retained.first);
            part.records.next = part.records.next.min(retained.next);
            !part.records.is_empty()
        });
    }

    /// Returns the part that contains a record.
    pub(crate) fn find(&self, seq: Seq) -> Option<RelocatedRange> {
        let index = self.0.partition_point(|part| part.records.next <= seq);
        self.0
            .get(index)
            .filter(|part| part.records.first <= seq)
            .copied()
    }

    /// Returns the first relocated or lost record after `seq`, which must not be one itself.
    pub(crate) fn next_relocated(&self, seq: Seq) -> Option<Seq> {
        let index = self.0.partition_point(|part| part.records.next <= seq);
        self.0.get(index).map(|part| part.records.first)
    }

    /// Splits `records` into consecutive ranges, each with its location if it was relocated or
    /// lost.
    pub(crate) fn split(&self, records: SeqRange) -> Vec<(SeqRange, Option<RecordLocation>)> {
        let mut ranges = Vec::new();
        let mut next = records.first;
        let from = self
            .0
            .partition_point(|part| part.records.next <= records.first);
        for part in &self.0[from..] {
            let overlap = SeqRange {
                first: part.records.first.max(next),
                next: part.records.next.min(records.next),
            };
            if overlap.is_empty() {
                break;
            }
            let gap = SeqRange {
                first: next,
                next: overlap.first,
            };
            if !gap.is_empty() {
                ranges.push((gap, None));
            }
            ranges.push((overlap, Some(part.location)));
            next = overlap.next;
        }
        let rest = SeqRange {
            first: next,
            next: records.next,
        };
        if !rest.is_empty() {
            ranges.push((rest, None));
        }
        ranges
    }

    /// Returns whether any of `records` is still where it was appended, or was moved to segment
    /// `number`.
    pub(crate) fn any_in(&self, records: SeqRange, number: u64) -> bool {
        if self.0.is_empty() {
            return !records.is_empty();
        }
        let mut ranges = self.split(records).into_iter();
        ranges.any(|(_, location)| {
            location.is_none_or(|location| location == RecordLocation::Segment(number))
        })
    }

    /// Returns the number of retained records that are known to be lost.
    pub(crate) fn lost_count(&self) -> u64 {
        let lost = self
            .0
            .iter()
            .filter(|part| matches!(part.location, RecordLocation::Lost(_)));
        lost.map(|part| part.records.next.0 - part.records.first.0)
            .sum()
    }

    /// Returns the number of parts.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the encoded size in the table.
    pub(crate) fn bytes(&self) -> usize {
        self.0.len() * PART_BYTES
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        for part in &self.0 {
            let location = match part.location {
                RecordLocation::Segment(number) => number,
                RecordLocation::Lost(number) => number | LOST_FLAG,
            };
            for number in [part.records.first.0, part.records.next.0, location] {
                out.extend_from_slice(&number.to_le_bytes());
            }
        }
    }

    /// Decodes the output of `encode`. Returns `None` if the parts are out of order.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut parts, mut next) = (Vec::with_capacity(bytes.len() / PART_BYTES), Seq::ZERO);
        for bytes in bytes.as_chunks::<PART_BYTES>().0 {
            let records = SeqRange {
                first: seq_at(bytes, 0),
                next: seq_at(bytes, 8),
            };
            if records.first < next || records.is_empty() {
                return None;
            }
            next = records.next;
            let number = u64_at(bytes, 16);
            let location = if number & LOST_FLAG == 0 {
                RecordLocation::Segment(number)
            } else {
                RecordLocation::Lost(number & !LOST_FLAG)
            };
            parts.push(RelocatedRange { records, location });
        }
        Some(Self(parts))
    }
}

#[cfg(test)]
mod tests;
