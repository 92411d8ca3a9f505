//! The messages that a sink has settled ahead of its cursor, and their stored form.
//!
//! The register is a list of LEB128 numbers: the format, a hash of the buffer's name, the epoch,
//! the cursor, and then for each entry its distance from the previous one and its length. A length of
//! 0 marks a message of which only some records are settled. Its digest, a number of words and those
//! words of a bit set follow.
//!
//! Forgetting all entries from some point on is always safe: each key then repeats a suffix of its
//! messages, in order (I4).

use std::{collections::BTreeMap, ops::Range};

use hermod_sdk::fingerprint;

const FORMAT: u64 = 1;

/// Identifies a record. The steps may make several records of one message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordId {
    pub(crate) seq: u64,
    pub(crate) part: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SettledRanges(BTreeMap<u64, SettledEntry>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum SettledEntry {
    /// All messages up to this sequence number, exclusively.
    Until(u64),
    /// Some of the records that the steps made of one message.
    Parts { digest: u64, bits: Vec<u64> },
}

/// A change to [`SettledRanges`], as the journal of a queue stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SettledChange {
    Range(Range<u64>),
    /// One record of a message. The digest identifies all of the message's records.
    Part {
        id: RecordId,
        digest: u64,
    },
    /// Nothing is settled from this sequence number on.
    Forget(u64),
}

impl SettledRanges {
    pub(crate) fn apply(&mut self, change: SettledChange) {
        match change {
            SettledChange::Range(seqs) => self.insert(seqs),
            SettledChange::Part { id, .. } if self.contains(id.seq) => {}
            SettledChange::Part { id, digest } => {
                if self.has_other_parts(id.seq, digest) {
                    self.forget(id.seq);
                }
                self.insert_part(id.seq, digest, id.part);
            }
            SettledChange::Forget(seq) => self.forget(seq),
        }
    }

    /// Returns the changes that make these ranges, in log order.
    pub(crate) fn changes(&self) -> Vec<SettledChange> {
        let mut changes = Vec::with_capacity(self.0.len());
        for (&seq, entry) in &self.0 {
            match entry {
                SettledEntry::Until(end) => changes.push(SettledChange::Range(seq..*end)),
                SettledEntry::Parts { .. } => changes.extend(self.part_changes(seq)),
            }
        }
        changes
    }

    /// The same for one message that is partly settled.
    pub(crate) fn part_changes(&self, seq: u64) -> impl Iterator<Item = SettledChange> {
        self.parts(seq)
            .into_iter()
            .flat_map(move |(digest, parts)| {
                parts.map(move |part| SettledChange::Part {
                    id: RecordId { seq, part },
                    digest,
                })
            })
    }

    /// Returns the number of ranges and of partly settled messages.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn contains(&self, seq: u64) -> bool {
        self.covers(&(seq..seq + 1))
    }

    pub(crate) fn covers(&self, seqs: &Range<u64>) -> bool {
        let entry = self.0.range(..=seqs.start).next_back();
        matches!(entry, Some((_, SettledEntry::Until(end))) if seqs.end <= *end)
    }

    /// Returns the first message from a sequence number on that is not settled whole.
    pub(crate) fn next_unsettled(&self, seq: u64) -> u64 {
        match self.0.range(..=seq).next_back() {
            Some((_, SettledEntry::Until(end))) => seq.max(*end),
            _ => seq,
        }
    }

    /// Returns how many messages are settled whole.
    pub(crate) fn messages(&self) -> u64 {
        self.ranges().map(|range| range.end - range.start).sum()
    }

    /// Returns how many of some messages are not settled whole.
    pub(crate) fn unsettled_in(&self, seqs: &Range<u64>) -> u64 {
        let start = self.next_unsettled(seqs.start).min(seqs.end);
        let settled = self
            .0
            .range(start..seqs.end)
            .map(|(from, entry)| match entry {
                SettledEntry::Until(end) => seqs.end.min(*end) - from,
                SettledEntry::Parts { .. } => 0,
            });
        seqs.end - start - settled.sum::<u64>()
    }

    /// Returns the messages that are settled whole.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().filter_map(|(start, entry)| match entry {
            SettledEntry::Until(end) => Some(*start..*end),
            SettledEntry::Parts { .. } => None,
        })
    }

    /// Returns whether anything from a sequence number on is settled.
    pub(crate) fn reaches(&self, seq: u64) -> bool {
        self.contains(seq) || self.0.range(seq..).next().is_some()
    }

    /// Returns the first message that is partly settled. Only what precedes it cannot be forgotten.
    pub(crate) fn first_partial(&self) -> Option<u64> {
        let mut entries = self.0.iter();
        entries.find_map(|(seq, entry)| matches!(entry, SettledEntry::Parts { .. }).then_some(*seq))
    }

    /// Returns the ranges that cannot be forgotten.
    pub(crate) fn certain(&self) -> Self {
        let mut certain = self.clone();
        certain.forget(self.first_partial().unwrap_or(u64::MAX));
        certain
    }

    pub(crate) fn contains_part(&self, seq: u64, part: usize) -> bool {
        let Some(SettledEntry::Parts { bits, .. }) = self.0.get(&seq) else {
            return false;
        };
        bits.get(part / 64)
            .is_some_and(|word| word & (1 << (part % 64)) != 0)
    }

    /// Returns the digest and the settled records of a message that is partly settled.
    pub(crate) fn parts(&self, seq: u64) -> Option<(u64, impl Iterator<Item = usize>)> {
        let Some(SettledEntry::Parts { digest, bits }) = self.0.get(&seq) else {
            return None;
        };
        let parts = (0..bits.len() * 64).filter(move |part| self.contains_part(seq, *part));
        Some((*digest, parts))
    }

    pub(crate) fn insert(&mut self, mut range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        if let Some(SettledEntry::Until(end)) = self.0.get(&range.end).cloned() {
            range.end = end;
        }

        while let Some((&start, entry)) = self.0.range(..range.end).next_back() {
            match *entry {
                SettledEntry::Until(end) if end >= range.start => {
                    range = start.min(range.start)..end.max(range.end);
                }
                SettledEntry::Parts { .. } if start >= range.start => {}
                _ => break,
            }
            self.0.remove(&start);
        }
        self.0.insert(range.start, SettledEntry::Until(range.end));
    }

    fn insert_part(&mut self, seq: u64, digest: u64, part: usize) {
        let entry = self.0.entry(seq).or_insert(SettledEntry::Parts {
            digest,
            bits: Vec::new(),
        });
        if let SettledEntry::Parts { bits, .. } = entry {
            bits.resize(bits.len().max(part / 64 + 1), 0);
            bits[part / 64] |= 1 << (part % 64);
        }
    }

    /// Returns whether a message is partly settled, and the steps had made other records of it.
    pub(crate) fn has_other_parts(&self, seq: u64, actual: u64) -> bool {
        matches!(self.0.get(&seq), Some(SettledEntry::Parts { digest, .. }) if *digest != actual)
    }

    fn forget(&mut self, seq: u64) {
        self.0.split_off(&seq);
        if let Some(SettledEntry::Until(end)) = self.0.values_mut().next_back() {
            *end = seq.min(*end);
        }
    }

    /// Forgets what the cursor has passed.
    pub(crate) fn trim(&mut self, cursor: u64) {
        while let Some(first) = self.0.first_entry().filter(|first| *first.key() < cursor) {
            if let SettledEntry::Until(end) = first.remove()
                && end > cursor
            {
                self.0.insert(cursor, SettledEntry::Until(end));
            }
        }
    }

    /// Returns the register that belongs to a cursor, or `None` if nothing is settled ahead of it.
    /// The entries that do not fit are left out (I9).
    pub(crate) fn encode(
        &self,
        stream: &str,
        epoch: u64,
        cursor: u64,
        bytes_max: usize,
    ) -> Option<Vec<u8>> {
        if self.0.is_empty() {
            return None;
        }

        let mut bytes = header(stream, epoch, cursor);
        let mut previous = cursor;
        for (start, entry) in self.0.range(cursor..) {
            let complete = bytes.len();
            put_numbers(&mut bytes, &[start - previous]);
            previous = match entry {
                SettledEntry::Until(end) => {
                    put_numbers(&mut bytes, &[end - start]);
                    *end
                }
                SettledEntry::Parts { digest, bits } => {
                    put_numbers(&mut bytes, &[0, *digest, bits.len() as u64]);
                    put_numbers(&mut bytes, bits);
                    start + 1
                }
            };
            if bytes.len() > bytes_max {
                bytes.truncate(complete);
                break;
            }
        }
        Some(bytes)
    }

    /// Returns `None` unless the run with this epoch wrote the register, with the cursor at which
    /// `backlog` starts. I4: an earlier release ignores it, and may have repeated older messages.
    pub(crate) fn decode(
        bytes: &[u8],
        stream: &str,
        epoch: u64,
        backlog: &Range<u64>,
    ) -> Option<Self> {
        let mut rest = bytes.strip_prefix(header(stream, epoch, backlog.start).as_slice())?;
        let mut entries = BTreeMap::new();
        let mut previous = backlog.start;
        while !rest.is_empty() {
            let start = previous.checked_add(take_number(&mut rest)?)?;
            let length = take_number(&mut rest)?;
            previous = start.checked_add(length.max(1))?;

            let entry = if length == 0 {
                let digest = take_number(&mut rest)?;
                let words = take_number(&mut rest)?;
                let bits = (0..words)
                    .map(|_| take_number(&mut rest))
                    .collect::<Option<_>>()?;
                SettledEntry::Parts { digest, bits }
            } else {
                SettledEntry::Until(previous)
            };
            entries.insert(start, entry);
        }
        (previous <= backlog.end).then_some(Self(entries))
    }
}

fn header(stream: &str, epoch: u64, cursor: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_numbers(
        &mut bytes,
        &[FORMAT, fingerprint(stream.as_bytes()), epoch, cursor],
    );
    bytes
}

pub(super) fn put_numbers(bytes: &mut Vec<u8>, numbers: &[u64]) {
    for mut number in numbers.iter().copied() {
        while number >= 0x80 {
            bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        bytes.push(number as u8);
    }
}

pub(super) fn take_number(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};

    use super::*;

    const BYTES_MAX: usize = 63 << 10;

    proptest! {
        #[test]
        fn i3_register_holds_exactly_what_was_settled(ranges in vec((0..200_u64, 0..9_u64), 0..40), cursor in 0..100_u64) {
            let mut settled = SettledRanges::default();
            settled.insert_part(150, 1, 0);
            settled.insert_part(300, u64::MAX, 70);
            for (start, length) in &ranges {
                settled.insert(*start..start + length);
            }
            settled.trim(cursor);

            for seq in cursor..=300 {
                let expected = ranges.iter().any(|(start, length)| (*start..start + length).contains(&seq));
                prop_assert_eq!(settled.contains(seq), expected);
            }
            let bytes = settled.encode("a", 1, cursor, BYTES_MAX).unwrap();
            prop_assert_eq!(SettledRanges::decode(&bytes, "a", 1, &(cursor..400)), Some(settled));
            prop_assert_eq!(SettledRanges::decode(&bytes, "b", 1, &(cursor..400)), None);
            prop_assert_eq!(SettledRanges::decode(&bytes, "a", 2, &(cursor..400)), None);
            prop_assert_eq!(SettledRanges::decode(&bytes, "a", 1, &(cursor + 1..400)), None);
            prop_assert_eq!(SettledRanges::decode(&bytes, "a", 1, &(cursor..300)), None);
        }
    }

    #[test]
    fn i9_register_keeps_the_oldest_ranges_that_fit() {
        let mut settled = SettledRanges::default();
        for gap in 0..30_000 {
            settled.insert(gap * 1000 + 1..gap * 1000 + 1000);
        }

        let bytes = settled.encode("a", 1, 0, BYTES_MAX).unwrap();
        let stored = SettledRanges::decode(&bytes, "a", 1, &(0..u64::MAX)).unwrap();
        assert!(bytes.len() <= BYTES_MAX);
        assert!(stored.contains(16_384_001) && !stored.contains(29_999_001));
    }
}
