//! Keeps log files pinned while a backup copies them. Each backup has its own pin (a *hold*), and
//! releasing it reports whether it had already expired.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use crate::base::mutex::lock;

/// Maximum number of concurrent backups (I9).
const HOLDS_MAX: usize = 4;

/// The active holds, keyed by random IDs so that they never match those of another process.
pub(super) struct CopyHolds<T>(Arc<Mutex<BTreeMap<u64, T>>>);

impl<T> Default for CopyHolds<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T> Clone for CopyHolds<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> CopyHolds<T> {
    /// Stores a hold and returns its ID, or `None` if too many copies are in progress.
    pub(super) fn hold(&self, guard: T) -> Option<u64> {
        let mut holds = lock(&self.0);
        let id = rand::random();
        (holds.len() < HOLDS_MAX).then(|| {
            holds.insert(id, guard);
            id
        })
    }

    /// Returns an active hold.
    pub(super) fn get(&self, id: u64) -> Option<T>
    where
        T: Clone,
    {
        lock(&self.0).get(&id).cloned()
    }

    /// Releases a hold, and returns whether it was still active. If not, the copy may be
    /// inconsistent.
    pub(super) fn release(&self, id: u64) -> bool {
        lock(&self.0).remove(&id).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_hold_is_released_independently_and_once() {
        let holds = CopyHolds::default();
        let (first, second) = (holds.hold("a").unwrap(), holds.hold("b").unwrap());
        assert!(holds.release(first));
        assert!(!holds.release(first), "already released");
        assert!(holds.release(second), "releases are independent");
        // As after a node restart.
        assert!(!CopyHolds::<()>::default().release(second));
        assert_eq!((0..9).filter_map(|_| holds.hold("c")).count(), HOLDS_MAX);
    }
}
