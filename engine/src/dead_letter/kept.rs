//! Locates the dead letters that [compaction](super::compaction) has moved out of a queue's stream.
//!
//! These *kept* dead letters are stored in the order of their numbers, in two streams: the lower
//! numbers in the *front* stream, and the rest in the *back* stream. Bitmaps record which numbers
//! are present, so the position of a dead letter is the count of the numbers below it.
//!
//! ```text
//! front: 3 8      back: 9 15 16      the queue's stream: 40 41 42 ...
//! ```

use std::collections::BTreeMap;

use bytes::Bytes;
use hermod_wal::{Batch, Log};

use super::marks::MARKS_PER_CHUNK;
use crate::storage::keys;

const BITMAP_BYTES: usize = (MARKS_PER_CHUNK / 8) as usize;

/// The last part of the name of the register that holds the [`KeptLayout`].
const LAYOUT: &str = "layout";

/// The records of one of the two streams that are in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct KeptRange {
    /// 0 or 1.
    pub(super) stream: u8,
    pub(super) first: u64,
    pub(super) next: u64,
}

impl KeptRange {
    pub(super) fn len(self) -> u64 {
        self.next.saturating_sub(self.first)
    }
}

/// Where the kept dead letters are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct KeptLayout {
    pub(super) front: KeptRange,
    pub(super) back: KeptRange,
    /// The lowest number of a kept dead letter that is open.
    pub(super) first_open: Option<u64>,
    /// Whether compaction has started to empty the queue's stream, and has not finished.
    pub(super) is_sweeping: bool,
}

impl Default for KeptLayout {
    fn default() -> Self {
        Self {
            front: KeptRange::default(),
            back: KeptRange {
                stream: 1,
                ..KeptRange::default()
            },
            first_open: None,
            is_sweeping: false,
        }
    }
}

impl KeptLayout {
    pub(super) fn read(log: &Log, workflow: &str) -> Self {
        log.register(&keys::kept_index(workflow, LAYOUT))
            .map_or_else(Self::default, |json| Self::decode(&json))
    }

    /// I6: if the layout is unreadable, so is every dead letter in the bitmaps, which is reported.
    fn decode(json: &[u8]) -> Self {
        serde_json::from_slice::<Self>(json)
            .ok()
            .filter(|layout| matches!((layout.front.stream, layout.back.stream), (0, 1) | (1, 0)))
            .unwrap_or(Self {
                first_open: Some(0),
                ..Self::default()
            })
    }

    pub(super) fn put(&self, workflow: &str, batch: &mut Batch) {
        let json = serde_json::to_vec(self).expect("the layout has only numbers and flags");
        batch.set(&keys::kept_index(workflow, LAYOUT), &json);
    }
}

/// A consistent view of which dead letters are kept, and where.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct KeptIndex {
    pub(super) layout: KeptLayout,
    /// By chunk, like the marks. No bitmap is empty.
    bitmaps: BTreeMap<u64, Bytes>,
}

impl KeptIndex {
    pub(super) fn read(log: &Log, workflow: &str) -> Self {
        let prefix = keys::kept_index(workflow, "");
        let mut index = Self::default();
        for (name, value) in log.registers(&prefix) {
            let part = &name[prefix.len()..];
            if part == LAYOUT {
                index.layout = KeptLayout::decode(&value);
            } else if let Ok(chunk) = part.parse() {
                index.bitmaps.insert(chunk, value);
            }
        }
        index
    }

    pub(super) fn has_chunk(&self, chunk: u64) -> bool {
        self.bitmaps.contains_key(&chunk)
    }

    /// Returns the kept numbers from `from` on, in ascending order.
    pub(super) fn numbers(&self, from: u64) -> impl Iterator<Item = u64> {
        self.bitmaps
            .range(from / MARKS_PER_CHUNK..)
            .flat_map(move |(chunk, bitmap)| {
                let start = chunk * MARKS_PER_CHUNK;
                (start.max(from)..start + MARKS_PER_CHUNK).filter(move |number| {
                    let (byte, mask) = bit_position(*number);
                    bitmap.get(byte).is_some_and(|byte| byte & mask != 0)
                })
            })
    }

    /// Returns the lowest number in the back stream.
    pub(super) fn first_in_back(&self) -> Option<u64> {
        let mut skipped = self.layout.front.len();
        for (chunk, bitmap) in &self.bitmaps {
            match skipped.checked_sub(count_bits(bitmap)) {
                Some(rest) => skipped = rest,
                None => return self.numbers(chunk * MARKS_PER_CHUNK).nth(skipped as usize),
            }
        }
        None
    }

    /// Returns the records from a kept dead letter to the end of its stream.
    pub(super) fn locate(&self, number: u64) -> KeptRange {
        let chunk = number / MARKS_PER_CHUNK;
        let mut rank: u64 = self
            .bitmaps
            .range(..chunk)
            .map(|(_, bitmap)| count_bits(bitmap))
            .sum();
        let (byte, mask) = bit_position(number);
        if let Some(bitmap) = self
            .bitmaps
            .get(&chunk)
            .filter(|bitmap| byte < bitmap.len())
        {
            rank += count_bits(&bitmap[..byte]) + count_bits(&[bitmap[byte] & (mask - 1)]);
        }

        let KeptLayout { front, back, .. } = self.layout;
        match rank.checked_sub(front.len()) {
            None => KeptRange {
                first: front.first + rank,
                ..front
            },
            Some(rank) => KeptRange {
                first: back.first + rank,
                ..back
            },
        }
    }

    /// Adds the changes of one chunk's bitmap to a batch. Returns whether any number remains in it.
    pub(super) fn put_chunk(
        &self,
        workflow: &str,
        chunk: u64,
        kept: &[u64],
        dropped: &[u64],
        batch: &mut Batch,
    ) -> bool {
        let mut bitmap = self
            .bitmaps
            .get(&chunk)
            .map_or_else(Vec::new, |bitmap| bitmap.to_vec());
        bitmap.resize(BITMAP_BYTES, 0);
        for (byte, mask) in kept.iter().copied().map(bit_position) {
            bitmap[byte] |= mask;
        }
        for (byte, mask) in dropped.iter().copied().map(bit_position) {
            bitmap[byte] &= !mask;
        }

        let name = keys::kept_index(workflow, chunk);
        let last_used = bitmap.iter().rposition(|byte| *byte != 0);
        match last_used {
            Some(last) => batch.set(&name, &bitmap[..=last]),
            None => batch.unset(&name),
        }
        last_used.is_some()
    }
}

fn bit_position(number: u64) -> (usize, u8) {
    ((number % MARKS_PER_CHUNK / 8) as usize, 1 << (number % 8))
}

fn count_bits(bytes: &[u8]) -> u64 {
    bytes.iter().map(|byte| u64::from(byte.count_ones())).sum()
}
