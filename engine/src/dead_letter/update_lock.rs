//! Serializes the changes to a queue's marks.
//!
//! A replay may hold the lock for as long as a sink is down, whereas a compaction step never waits for
//! a sink. Those who must not wait for a sink can tell the two apart.

use std::{sync::Arc, time::Duration};

use tokio::sync::{Mutex, OwnedMutexGuard, RwLock, RwLockWriteGuard};

/// After this long, the holder is taken to be waiting for a sink.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Clones are the same lock.
#[derive(Clone, Default)]
pub(super) struct UpdateLock {
    updates: Arc<Mutex<()>>,
    /// Held while a compaction step has `updates`.
    compaction: Arc<RwLock<()>>,
}

impl UpdateLock {
    pub(super) async fn lock(&self) -> OwnedMutexGuard<()> {
        self.updates.clone().lock_owned().await
    }

    /// Takes the lock unless a replay keeps it.
    pub(super) async fn lock_unless_replaying(&self) -> Option<OwnedMutexGuard<()>> {
        // Time spent behind compaction must not count, or a slow disk would look like a replay.
        let _no_compaction = self.compaction.read().await;
        tokio::time::timeout(TIMEOUT, self.lock()).await.ok()
    }

    /// Takes the lock for a compaction step, unless a replay keeps it or a sink waits for it.
    pub(super) async fn lock_for_compaction(
        &self,
    ) -> Option<(RwLockWriteGuard<'_, ()>, OwnedMutexGuard<()>)> {
        let updates = self.lock_unless_replaying().await?;
        Some((self.compaction.try_write().ok()?, updates))
    }

    /// Returns whether anything but a compaction step has the lock.
    pub(super) fn may_be_replaying(&self) -> bool {
        self.updates.try_lock().is_err() && self.compaction.try_read().is_ok()
    }
}
