//! Replication progress, shared between the source and the task that sends status updates.

use std::sync::atomic::{AtomicU64, Ordering};

use hermod_sdk::SnapshotProgress;
use tokio::sync::{Notify, watch};

use super::position::lsn::Lsn;

/// The received and durable LSNs. They must never be confused, because the server discards WAL up
/// to the durable one.
#[derive(Debug, Default)]
pub(crate) struct ReplicationProgress {
    received: AtomicU64,
    durable: AtomicU64,
    stopping: AtomicU64,
    /// Progress of the initial snapshot while it runs.
    pub(crate) snapshot: SnapshotProgressChannel,
    /// Set while the source waits for another session to release the slot.
    pub(crate) slot_warning: watch::Sender<Option<String>>,
    /// Set from the start until the server is known to have the position's history.
    pub(crate) is_history_in_doubt: watch::Sender<bool>,
    pub(crate) changed: Notify,
}

impl ReplicationProgress {
    /// Starts from the LSN already confirmed to the server.
    pub(crate) fn starting_at(durable: Lsn) -> Self {
        let progress = Self::default();
        progress.received.store(durable.0, Ordering::Relaxed);
        progress.durable.store(durable.0, Ordering::Relaxed);
        progress
    }

    pub(crate) fn received(&self) -> Lsn {
        Lsn(self.received.load(Ordering::Acquire))
    }

    pub(crate) fn durable(&self) -> Lsn {
        Lsn(self.durable.load(Ordering::Acquire))
    }

    pub(crate) fn advance_received(&self, end: Lsn) {
        self.received.fetch_max(end.0, Ordering::AcqRel);
    }

    /// I1: records that everything before `end` has reached the workflow's acknowledgment level.
    pub(crate) fn advance_durable(&self, end: Lsn) {
        self.durable.fetch_max(end.0, Ordering::AcqRel);
        self.advance_received(end);
    }

    /// Requests a final status update and the end of the stream.
    pub(crate) fn stop(&self) {
        self.stopping.store(1, Ordering::Release);
        self.changed.notify_one();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire) != 0
    }
}

/// Publishes snapshot progress; `None` once the snapshot has ended.
pub(crate) type SnapshotProgressChannel = watch::Sender<Option<SnapshotProgress>>;
