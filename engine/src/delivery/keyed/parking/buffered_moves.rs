//! Keeps the messages in the buffer ahead of the later ones to which an edit has given their keys (I4).
//!
//! Such a later message must not be parked, because a restart would load it before the earlier one is read.

use std::collections::{HashMap, HashSet};

use crate::delivery::keyed::record::RecordTicket;

/// An unsettled message that later steps would give other keys.
pub(in crate::delivery::keyed) struct BufferedMove {
    pub(in crate::delivery::keyed) seq: u64,
    /// Where those steps begin.
    pub(in crate::delivery::keyed) version: u64,
    pub(in crate::delivery::keyed) old_keys: Vec<u64>,
    pub(in crate::delivery::keyed) new_keys: Vec<u64>,
}

#[derive(Default)]
pub(super) struct BufferedMoves {
    moves: Vec<BufferedMove>,
    /// From which sequence number on the records of a key must wait.
    holds: HashMap<u64, u64>,
    /// The keys that others wait for.
    awaited: HashSet<u64>,
}

impl BufferedMoves {
    pub(super) fn holds(&self) -> &HashMap<u64, u64> {
        &self.holds
    }

    pub(super) fn may_park(&self, ticket: &RecordTicket) -> bool {
        (self.holds.get(&ticket.key)).is_none_or(|from| ticket.id.seq < *from)
    }

    /// Returns whether parking a key does any good. Keys that an edit swaps wait for each other's
    /// earlier records, so those are parked first.
    pub(super) fn has_parkable(&self, key: u64) -> bool {
        !self.holds.contains_key(&key) || self.awaited.contains(&key)
    }

    pub(super) fn extend(&mut self, moves: impl Iterator<Item = BufferedMove>) {
        self.moves.extend(moves);
        self.update_holds();
    }

    /// Forgets the moves of settled messages, and returns whether there were any.
    pub(super) fn retain(&mut self, is_unsettled: impl Fn(&BufferedMove) -> bool) -> bool {
        let before = self.moves.len();
        self.moves.retain(is_unsettled);

        let has_changed = self.moves.len() < before;
        if has_changed {
            self.update_holds();
        }
        has_changed
    }

    fn update_holds(&mut self) {
        let old_keys = self.moves.iter().flat_map(|moved| &moved.old_keys);
        self.awaited = old_keys.copied().collect();

        self.holds = HashMap::new();
        // Earlier versions come first.
        for moved in &self.moves {
            for key in &moved.new_keys {
                self.holds.entry(*key).or_insert(moved.version);
            }
        }
    }
}
