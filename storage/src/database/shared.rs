//! State shared by all tasks of a store in this process.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    Revision, StoreChangeFeed, StoreError, StoreErrorKind, StoreEvent, StoreHealth, StoreRole,
    memory::wall_ms, state::rows::StoreCounters, steady_clock::SteadyClock,
};

/// The store's latest counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DatabaseHead {
    pub(crate) counters: StoreCounters,
    pub(crate) entries: u64,
    pub(crate) leases: u64,
    /// Sequence number of the next change.
    pub(crate) next_change: u64,
}

impl DatabaseHead {
    /// Builds the head from the stored number in each column.
    pub(crate) fn decode<E>(number: impl Fn(&'static str) -> Result<u64, E>) -> Result<Self, E> {
        Ok(Self {
            counters: StoreCounters {
                now_ms: number("now_ms")?,
                revision: Revision(number("revision")?),
                next_entry: number("next_entry")?,
                bytes: number("bytes")?,
            },
            entries: number("entries")?,
            leases: number("leases")?,
            next_change: number("next_change")?,
        })
    }

    /// Returns the columns to store, with their numbers.
    pub(crate) fn columns(self) -> [(&'static str, u64); 7] {
        [
            ("revision", self.counters.revision.0),
            ("now_ms", self.counters.now_ms),
            ("next_entry", self.counters.next_entry),
            ("bytes", self.counters.bytes),
            ("entries", self.entries),
            ("leases", self.leases),
            ("next_change", self.next_change),
        ]
    }
}

#[derive(Debug)]
pub(crate) struct SharedDatabaseState {
    /// Display name of the store.
    name: String,
    feed: StoreChangeFeed,
    cached: Mutex<CachedDatabaseStatus>,
    /// The reason the store stopped, if it has.
    stopped: watch::Sender<Option<String>>,
    /// Canceled when the store is closed or dropped.
    pub(crate) closing: CancellationToken,
}

#[derive(Debug)]
struct CachedDatabaseStatus {
    /// The latest known state of the database. Changes before its `next_change` have been
    /// published.
    head: DatabaseHead,
    /// When the database last responded.
    last_response: Instant,
    /// Why the last write failed, if it did.
    blocked: Option<String>,
    /// The database server's clock, if there is a server.
    server_clock: Option<SteadyClock>,
}

impl SharedDatabaseState {
    pub(crate) fn new(name: String, head: DatabaseHead) -> Self {
        let cached = CachedDatabaseStatus {
            head,
            last_response: Instant::now(),
            blocked: None,
            server_clock: None,
        };
        Self {
            name,
            feed: StoreChangeFeed::new(),
            cached: Mutex::new(cached),
            stopped: watch::Sender::new(None),
            closing: CancellationToken::new(),
        }
    }

    fn cached(&self) -> MutexGuard<'_, CachedDatabaseStatus> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn feed(&self) -> &StoreChangeFeed {
        &self.feed
    }

    /// Returns the latest known state of the database. Changes before its `next_change` have been
    /// published.
    pub(crate) fn head(&self) -> DatabaseHead {
        self.cached().head
    }

    /// Records the database's clock, for stores that use it as store time.
    pub(crate) fn set_clock(&self, clock_ms: u64) {
        self.cached().server_clock = Some(SteadyClock::starting_at(clock_ms));
    }

    /// Publishes each change once. `changes` must be all changes between the previously known state
    /// and `head`.
    pub(crate) fn publish_changes(&self, head: DatabaseHead, changes: Vec<(u64, StoreEvent)>) {
        let mut cached = self.cached();
        cached.last_response = Instant::now();
        let next = cached.head.next_change;
        let now_ms = cached.head.counters.now_ms.max(head.counters.now_ms);
        let progress = |head: &DatabaseHead| (head.next_change, head.counters.revision);
        // A later snapshot may already have been published.
        if progress(&head) >= progress(&cached.head) {
            cached.head = head;
        }
        cached.head.counters.now_ms = now_ms;
        let first = changes
            .first()
            .map_or(head.next_change, |(change_number, _)| *change_number);
        // Publish under the lock, so that concurrent publishers cannot reorder events.
        if first > next {
            self.feed.reset();
        } else {
            let unpublished = changes
                .into_iter()
                .filter(|(change_number, _)| *change_number >= next);
            self.feed.publish(unpublished.map(|(_, event)| event));
        }
    }

    pub(crate) fn record_response(&self) {
        self.cached().last_response = Instant::now();
    }

    pub(crate) fn is_blocked(&self) -> bool {
        self.cached().blocked.is_some()
    }

    pub(crate) fn set_blocked(&self, reason: Option<String>) {
        let mut cached = self.cached();
        if let (Some(reason), None) = (&reason, &cached.blocked) {
            tracing::warn!(
                store = self.name,
                reason,
                "the store is not accepting writes"
            );
        } else if reason.is_none() && cached.blocked.is_some() {
            tracing::info!(store = self.name, "the store is accepting writes again");
        }
        cached.blocked = reason;
    }

    /// Marks the store as permanently failed.
    pub(crate) fn stop(&self, error: &StoreError) {
        let mut reason = error.to_string();
        if let Some(source) = std::error::Error::source(error) {
            reason = format!("{reason}: {source}");
        }
        self.stopped.send_if_modified(|stopped| {
            let is_first = stopped.is_none();
            if is_first {
                tracing::error!(store = self.name, reason, "the store has stopped");
                *stopped = Some(reason);
            }
            is_first
        });
    }

    pub(crate) fn check_running(&self) -> Result<(), StoreError> {
        match &*self.stopped.borrow() {
            None => Ok(()),
            Some(reason) => Err(StoreError::new(StoreErrorKind::Stopped, reason)),
        }
    }

    pub(crate) fn ensure_open(&self) -> Result<(), StoreError> {
        if self.closing.is_cancelled() {
            return Err(StoreError::closed());
        }
        self.check_running()
    }

    /// Records the result of a read, and passes it on.
    pub(crate) fn finish_read<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        match &result {
            Ok(_) => self.record_response(),
            Err(error)
                if error.kind() == StoreErrorKind::Stopped && !self.closing.is_cancelled() =>
            {
                self.stop(error);
            }
            Err(_) => {}
        }
        result
    }

    /// Stops the store after a fatal write error, and marks it as blocked after any other.
    pub(crate) fn record_write_failure(&self, error: &StoreError) {
        if error.kind() == StoreErrorKind::Stopped {
            self.stop(error);
        } else {
            self.set_blocked(Some(error.to_string()));
        }
    }

    pub(crate) async fn failed(&self) -> StoreError {
        let mut stopped = self.stopped.subscribe();
        let reason = stopped
            .wait_for(Option::is_some)
            .await
            .expect("the sender lives as long as `self`")
            .clone()
            .unwrap_or_default();
        StoreError::new(StoreErrorKind::Stopped, reason)
    }

    pub(crate) fn now_ms(&self) -> u64 {
        let cached = self.cached();
        let clock_ms = cached
            .server_clock
            .map_or_else(wall_ms, |clock| clock.now_ms());
        cached.head.counters.now_ms.max(clock_ms)
    }

    pub(crate) fn health(&self) -> StoreHealth {
        let closed = self.closing.is_cancelled();
        let stopped = self.stopped.borrow().clone();
        let cached = self.cached();
        let closed = closed.then(|| "the store is closed".to_owned());
        let reason = stopped.or(closed).or_else(|| cached.blocked.clone());
        StoreHealth {
            writable: reason.is_none(),
            role: StoreRole::Client,
            age: cached.last_response.elapsed(),
            revision: cached.head.counters.revision,
            entries: cached.head.entries,
            reason,
        }
    }
}

/// Stops the store if the task that holds this guard panics.
pub(crate) struct StopOnPanicGuard(pub(crate) Arc<SharedDatabaseState>);

impl Drop for StopOnPanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let message = "a store task panicked";
            self.0
                .stop(&StoreError::new(StoreErrorKind::Stopped, message));
        }
    }
}
