//! Caches the results of applied operations, so that a retry gets the same result and is never
//! applied twice.

use rpds::RedBlackTreeMapSync;
use serde::{Deserialize, Serialize};

use crate::OperationOutcome;

/// Number of serials per proposer whose results are cached. No proposer has a wider window in
/// flight.
pub(crate) const DEDUP_WINDOW: u64 = 4_096;

/// Maximum number of proposers tracked. Each node start creates one, so far fewer are active within
/// an hour.
const PROPOSERS_MAX: usize = 256;
/// A proposer is evicted once it has been idle for both this much store time and this many entries.
/// Writes time out after seconds; the entry count guards against clock jumps.
const IDLE_MS: u64 = 3_600_000;
const IDLE_ENTRIES: u64 = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct DedupCache {
    proposers: RedBlackTreeMapSync<u64, DedupWindow>,
}

/// The cached results of one proposer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct DedupWindow {
    /// The lowest serial that may still be applied.
    floor: u64,
    /// Index of the proposer's last entry, and the store time of that entry.
    index: u64,
    at_ms: u64,
    #[serde(rename = "answers")]
    outcomes: RedBlackTreeMapSync<u64, OperationOutcome>,
}

/// The result of looking up a serial.
pub(crate) enum SerialStatus {
    New,
    Applied(OperationOutcome),
    Expired,
}

impl DedupCache {
    /// Removes a proposer's window. The caller must put it back.
    pub(crate) fn take_window(&mut self, proposer: u64, index: u64, now_ms: u64) -> DedupWindow {
        let existing = self.proposers.get(&proposer).cloned();
        if existing.is_some() {
            // Once out of the map, the window is not shared and can be modified in place.
            self.proposers.remove_mut(&proposer);
        } else {
            self.evict_idle(index, now_ms);
        }
        let mut window = existing.unwrap_or_default();
        window.index = index;
        window.at_ms = now_ms;
        window
    }

    pub(crate) fn restore_window(&mut self, proposer: u64, window: DedupWindow) {
        self.proposers.insert_mut(proposer, window);
    }

    fn evict_idle(&mut self, index: u64, now_ms: u64) {
        let idle: Vec<u64> = self
            .proposers
            .iter()
            .filter(|(_, window)| {
                window.at_ms + IDLE_MS < now_ms && window.index + IDLE_ENTRIES < index
            })
            .map(|(proposer, _)| *proposer)
            .collect();
        for proposer in idle {
            self.proposers.remove_mut(&proposer);
        }
        while self.proposers.size() >= PROPOSERS_MAX {
            let oldest = self.proposers.iter().min_by_key(|(_, window)| window.index);
            let Some(oldest) = oldest.map(|(proposer, _)| *proposer) else {
                return;
            };
            self.proposers.remove_mut(&oldest);
        }
    }
}

impl DedupWindow {
    pub(crate) fn lookup(&self, serial: u64) -> SerialStatus {
        match self.outcomes.get(&serial) {
            Some(response) => SerialStatus::Applied(response.clone()),
            None if serial < self.floor => SerialStatus::Expired,
            None => SerialStatus::New,
        }
    }

    pub(crate) fn insert(&mut self, serial: u64, response: OperationOutcome) {
        self.outcomes.insert_mut(serial, response);
        self.floor = self.floor.max((serial + 1).saturating_sub(DEDUP_WINDOW));
        while let Some((&lowest, _)) = self.outcomes.first()
            && lowest < self.floor
        {
            self.outcomes.remove_mut(&lowest);
        }
    }
}
