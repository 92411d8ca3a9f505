//! Coordinates automatic replay with the source and the sinks: when they may start, and which sinks
//! have had an outage.

use std::{collections::BTreeSet, mem, time::Duration};

use hermod_sdk::Text;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use crate::primitives::mutex::Mutex;

/// How long after startup pushed messages wait for the startup replay, which buffers open dead
/// letters ahead of new messages.
const PUSH_WAIT: Duration = Duration::from_secs(5);

/// Automatic replay state shared with the workflow's other components.
pub(crate) struct ReplayCoordinator {
    is_enabled: bool,
    started_at: Instant,
    /// Canceled once the keys with open dead letters are indexed, which lets sinks start.
    indexed: CancellationToken,
    /// Canceled once the startup replay has buffered its dead letters, which lets the source start.
    startup_replayed: CancellationToken,
    outages: Mutex<SinkOutages>,
    notify: Notify,
    /// Notified when a former owner has handed over its dead letters.
    adopted: Notify,
}

/// Sinks that have had an outage.
#[derive(Default)]
struct SinkOutages {
    /// Sinks with dead letters from an ongoing outage.
    exhausted: BTreeSet<Text>,
    /// Sinks that are reachable again.
    recovered: BTreeSet<Text>,
}

/// Sinks whose outage has ended.
pub(crate) struct RecoveredSinks {
    pub(crate) sinks: BTreeSet<Text>,
    /// Whether the outage of any of them produced dead letters.
    pub(crate) has_dead_letters: bool,
}

impl ReplayCoordinator {
    /// Creates the coordinator. If automatic replay is disabled, all waits return immediately.
    pub(crate) fn new(is_enabled: bool) -> Self {
        let coordinator = Self {
            is_enabled,
            started_at: Instant::now(),
            indexed: CancellationToken::new(),
            startup_replayed: CancellationToken::new(),
            outages: Mutex::default(),
            notify: Notify::new(),
            adopted: Notify::new(),
        };
        if !is_enabled {
            coordinator.indexed.cancel();
            coordinator.startup_replayed.cancel();
        }
        coordinator
    }

    /// Creates the coordinator of a drain, which keeps each key's order but replays nothing.
    pub(crate) fn without_replays() -> Self {
        Self {
            indexed: CancellationToken::new(),
            ..Self::new(false)
        }
    }

    /// Returns whether the keys with open dead letters have yet to be indexed.
    pub(crate) fn needs_index(&self) -> bool {
        !self.indexed.is_cancelled()
    }

    /// Returns whether the workflow ingests, but has put off the startup replay until previous
    /// owners have delivered their backlogs.
    pub(crate) fn is_deferred(&self) -> bool {
        self.is_enabled && self.startup_replayed.is_cancelled() && self.needs_index()
    }

    /// Records that a former owner has handed over its dead letters.
    pub(crate) fn record_adopted(&self) {
        self.adopted.notify_one();
    }

    /// Waits until a former owner has handed over its dead letters.
    pub(crate) async fn wait_for_adoption(&self) {
        self.adopted.notified().await;
    }

    /// Waits until sinks may start.
    pub(crate) async fn wait_until_indexed(&self) {
        self.indexed.cancelled().await;
    }

    /// Waits until the source may start.
    pub(crate) async fn wait_for_startup_replay(&self) {
        self.startup_replayed.cancelled().await;
    }

    /// Waits for a limited time until the startup replay has buffered its dead letters ahead of
    /// pushed messages.
    pub(crate) async fn wait_before_push(&self) {
        if !self.startup_replayed.is_cancelled() {
            let deadline = self.started_at + PUSH_WAIT;
            drop(tokio::time::timeout_at(deadline, self.wait_for_startup_replay()).await);
        }
    }

    /// Records that messages were dead-lettered because their sink was unreachable.
    pub(crate) fn record_retries_exhausted(&self, sink: &Text) {
        if self.is_enabled {
            self.outages.lock().exhausted.insert(sink.clone());
        }
    }

    /// Records that a sink's outage has ended.
    pub(crate) fn record_recovered(&self, sink: &Text) {
        if self.is_enabled {
            self.outages.lock().recovered.insert(sink.clone());
            self.notify.notify_one();
        }
    }

    /// Returns whether dead letters are replayed automatically.
    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Lets sinks start, because the keys with open dead letters are indexed.
    pub(crate) fn mark_indexed(&self) {
        self.indexed.cancel();
    }

    /// Lets the source start, because the startup replay has buffered its dead letters.
    pub(crate) fn mark_startup_replayed(&self) {
        self.startup_replayed.cancel();
    }

    /// Waits until a sink's outage ends.
    pub(crate) async fn wait_for_recovery(&self) {
        self.notify.notified().await;
    }

    /// Returns the sinks with dead letters from an ongoing outage.
    pub(crate) fn exhausted_sinks(&self) -> BTreeSet<Text> {
        self.outages.lock().exhausted.clone()
    }

    /// Returns the sinks that have recovered since the last call, and forgets their outages.
    pub(crate) fn take_recovered(&self) -> RecoveredSinks {
        let mut outages = self.outages.lock();
        let sinks = mem::take(&mut outages.recovered);
        let has_dead_letters = sinks.iter().any(|sink| outages.exhausted.contains(sink));
        outages.exhausted.retain(|sink| !sinks.contains(sink));
        RecoveredSinks {
            sinks,
            has_dead_letters,
        }
    }
}
