//! Remembers which members' histories a leader has compared with its own.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use super::type_config::RaftVote;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HistoryComparison {
    Consistent,
    Conflicting,
}

/// The latest result for each member, and the vote for which it holds. Clones share the same state.
#[derive(Clone, Default)]
pub(crate) struct HistoryComparisons(Arc<Mutex<BTreeMap<u64, (RaftVote, HistoryComparison)>>>);

impl HistoryComparisons {
    pub(crate) fn record(&self, member: u64, vote: RaftVote, result: HistoryComparison) {
        self.lock().insert(member, (vote, result));
    }

    /// Requires another comparison with a member that may come back with another disk.
    pub(crate) fn expire(&self, member: u64) {
        self.lock()
            .retain(|id, (_, result)| *id != member || *result == HistoryComparison::Conflicting);
    }

    pub(crate) fn is_consistent(&self, member: u64, vote: RaftVote) -> bool {
        self.lock().get(&member) == Some(&(vote, HistoryComparison::Consistent))
    }

    pub(crate) fn conflicting(&self, vote: RaftVote) -> Vec<u64> {
        self.lock()
            .iter()
            .filter(|(_, result)| **result == (vote, HistoryComparison::Conflicting))
            .map(|(member, _)| *member)
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, (RaftVote, HistoryComparison)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
