//! Replication progress, shared between the source and the task that sends status updates.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use super::{lsn::Lsn, snapshot_progress::SnapshotProgressChannel};

/// The received and durable LSNs. They must never be confused, because the server discards WAL up
/// to the durable one.
#[derive(Debug, Default)]
pub(super) struct ReplicationProgress {
    received: AtomicU64,
    durable: AtomicU64,
    stopping: AtomicU64,
    /// Progress of the initial snapshot while it runs.
    pub(super) snapshot: SnapshotProgressChannel,
    pub(super) changed: Notify,
}

impl ReplicationProgress {
    /// Starts from the LSN already confirmed to the server.
    pub(super) fn starting_at(durable: Lsn) -> Self {
        let progress = Self::default();
        progress.received.store(durable.0, Ordering::Relaxed);
        progress.durable.store(durable.0, Ordering::Relaxed);
        progress
    }

    pub(super) fn received(&self) -> Lsn {
        Lsn(self.received.load(Ordering::Acquire))
    }

    pub(super) fn durable(&self) -> Lsn {
        Lsn(self.durable.load(Ordering::Acquire))
    }

    pub(super) fn advance_received(&self, end: Lsn) {
        self.received.fetch_max(end.0, Ordering::AcqRel);
    }

    /// I1: records that everything before `end` has reached the workflow's acknowledgment level.
    pub(super) fn advance_durable(&self, end: Lsn) {
        self.durable.fetch_max(end.0, Ordering::AcqRel);
        self.advance_received(end);
    }

    /// Requests a final status update and the end of the stream.
    pub(super) fn stop(&self) {
        self.stopping.store(1, Ordering::Release);
        self.changed.notify_one();
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire) != 0
    }
}
