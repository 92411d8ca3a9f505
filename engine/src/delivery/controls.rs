//! Manual sink controls: pause, retry now, and skip the backlog.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use tokio::sync::{Notify, watch};

/// The manual controls of one sink.
#[derive(Debug, Default)]
pub(super) struct SinkControls {
    paused: watch::Sender<bool>,
    /// Whether the sink can no longer be resumed.
    is_halted: AtomicBool,
    /// All messages below this sequence number are skipped.
    skip_until: AtomicU64,
    retry_requested: Notify,
    /// Counts the requests to retry, and is also notified when the sink is paused, resumed or skipped.
    changes: watch::Sender<u64>,
}

impl SinkControls {
    /// Pauses or resumes the sink.
    pub(super) fn set_paused(&self, is_paused: bool) {
        self.paused
            .send_modify(|paused| *paused = is_paused || self.is_halted.load(Relaxed));
        self.changes.send_modify(|_| {});
    }

    pub(super) fn halt(&self) {
        self.is_halted.store(true, Relaxed);
        self.set_paused(true);
    }

    pub(super) fn is_paused(&self) -> bool {
        *self.paused.borrow()
    }

    /// Waits until the sink is not paused.
    pub(super) async fn wait_until_resumed(&self) {
        let mut paused = self.paused.subscribe();
        // The sender lives as long as `self`.
        drop(paused.wait_for(|is_paused| !is_paused).await);
    }

    /// Wakes all writers that are waiting for the sink to recover.
    pub(super) fn retry_now(&self) {
        self.retry_requested.notify_waiters();
        self.changes.send_modify(|retries| *retries += 1);
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Waits until an immediate retry is requested.
    pub(super) async fn wait_for_retry_request(&self) {
        self.retry_requested.notified().await;
    }

    /// Skips all messages below `until`.
    pub(super) fn skip(&self, until: u64) {
        self.skip_until.fetch_max(until, Relaxed);
        self.changes.send_modify(|_| {});
    }

    pub(super) async fn wait_until_skipped(&self, seq: u64) {
        let mut changes = self.changes.subscribe();
        // The sender lives as long as `self`.
        drop(changes.wait_for(|_| seq < self.skip_until()).await);
    }

    pub(super) fn skip_until(&self) -> u64 {
        self.skip_until.load(Relaxed)
    }
}
