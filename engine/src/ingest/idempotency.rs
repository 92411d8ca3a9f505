//! Recognizes repeated push requests, so that a retry has no second effect.
//!
//! A request with an idempotency key, or each of its events, is identified by a [`fingerprint`],
//! which is written in the same atomic batch as the messages. So it is as durable as they are, and
//! moves with them through restarts, failovers and migrations. Fingerprints pass through three
//! streams of the log:
//!
//! 1. *New* keys have one record each, between the messages.
//! 2. *Packed* keys are the same, gathered into large records that are quick to read at startup.
//! 3. A [`run`] is immutable and sorted. Only its index is in memory.
//!
//! The first two are also in a hash map. [`maintenance`] moves keys along and evicts the oldest.
//! The format is specified in `docs/formats/idempotency.md`.

pub(crate) mod fingerprint;
mod maintenance;
mod records;
pub(crate) mod resend;
mod run;
pub(crate) mod selection;
pub(crate) mod transfer;

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use hermod_sdk::{Message, Text};
use hermod_wal::{AppendError, AppendTicket, Log, StreamId};
use prometheus::IntCounter;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::{
    buffer::FileBuffer,
    plan::IdempotencyPlan,
    primitives::{clock, mutex::Mutex, stop::StopReason},
    storage::{keys, log::LogError},
};
use fingerprint::Fingerprint;
use records::{KeyEntry, KeyStorageError};
use run::KeyRun;

/// Number of keys at which a run is written.
const RUN_KEYS_MAX: u64 = 200_000;

/// Number of new keys at which they are packed.
const PACK_KEYS_MAX: u64 = 4096;

/// A request counts as one more new key per this many bytes, which limits how much of the log the
/// new keys are spread over.
const BYTES_PER_KEY: usize = 2048;

/// Size of the hash map at which new keys are rejected until maintenance catches up (I9).
const RECENT_KEYS_MAX: usize = 4 * RUN_KEYS_MAX as usize;

/// Size above which a request may fill the log's write queue by itself.
const LARGE_REQUEST_BYTES: usize = 8 << 20;

/// How long a request waits for the keys to be loaded after a start.
const LOAD_WAIT: Duration = Duration::from_secs(20);

/// A snapshot of the idempotency keys that a workflow holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IdempotencyStatus {
    /// Number of stored keys.
    pub keys: u64,
    /// How far back repeated requests are recognized. This is the configured window, unless keys
    /// were evicted early because of `max_keys` or disk space.
    pub effective_window: Duration,
}

/// The idempotency keys of one workflow.
pub(crate) struct IdempotencyStore {
    workflow: Text,
    plan: IdempotencyPlan,
    buffer: Arc<FileBuffer>,
    /// Whether the log shares a disk with other workflows. A remote buffer's does not.
    shares_disk: bool,
    repeats: IntCounter,
    /// The stream of new keys. It is created for the first one.
    new_keys: OnceLock<StreamId>,
    state: Mutex<KeyState>,
    /// Canceled once the stored keys are in `state`.
    loaded: CancellationToken,
    maintenance_due: Notify,
    /// Canceled when the workflow has stopped.
    stopped: CancellationToken,
}

#[derive(Default)]
struct KeyState {
    /// Durable keys that are not in a run yet.
    recent: HashMap<Fingerprint, RecentKey>,
    /// Keys of requests that are being looked up or written.
    claimed: HashMap<Fingerprint, ClaimedKey>,
    /// Oldest first.
    runs: Arc<[Arc<KeyRun>]>,
    /// Time of the newest key that was evicted before it expired.
    evicted_until_ms: i64,
    /// Keys added since the last packing, weighted by [`BYTES_PER_KEY`].
    unpacked: u64,
}

#[derive(Clone, Copy)]
struct RecentKey {
    time_ms: i64,
    /// The request's messages are below this sequence number of the buffer.
    buffer_end: u64,
}

struct ClaimedKey {
    time_ms: i64,
    /// Whether the key reached a run before its request noticed that it was durable.
    is_in_run: bool,
    /// Canceled when the claim ends. Created by the first repeat that waits for it.
    released: Option<CancellationToken>,
}

/// Whether a request has been seen before.
enum KeyLookup {
    /// It is new. Repeats wait until the claim is used or dropped.
    New(KeyClaim),
    /// Its messages are durable, below this sequence number of the buffer.
    Repeat { buffer_end: u64 },
}

/// Reason why it is unknown whether a request is new.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeyLookupError {
    #[error("its idempotency keys are still being loaded. Try again")]
    Loading,
    #[error("idempotency keys arrive faster than they can be indexed")]
    Overloaded,
    #[error(transparent)]
    Storage(#[from] KeyStorageError),
}

impl IdempotencyStore {
    pub(crate) fn new(
        workflow: Text,
        plan: IdempotencyPlan,
        buffer: Arc<FileBuffer>,
        shares_disk: bool,
        repeats: IntCounter,
        stopped: CancellationToken,
    ) -> Self {
        Self {
            workflow,
            plan,
            buffer,
            shares_disk,
            repeats,
            new_keys: OnceLock::new(),
            state: Mutex::default(),
            loaded: CancellationToken::new(),
            maintenance_due: Notify::new(),
            stopped,
        }
    }

    /// Loads the stored keys, then packs, indexes and evicts keys until it is canceled.
    pub(crate) async fn run(self: Arc<Self>) -> Result<(), StopReason> {
        let result = maintenance::run(&self).await;
        result.map_err(|error| StopReason::failed(error.to_string()))
    }

    /// Returns the path of the body field that holds the key.
    pub(crate) fn id_field(&self) -> Option<&str> {
        self.plan.id_field.as_deref()
    }

    /// Finds out whether a request is new. If the same request is in flight, waits for its outcome.
    ///
    /// # Cancel safety
    /// Dropping the future leaves no trace of the request.
    async fn look_up(
        self: &Arc<Self>,
        fingerprint: Fingerprint,
    ) -> Result<KeyLookup, KeyLookupError> {
        if !self.loaded.is_cancelled() {
            let loaded = tokio::time::timeout(LOAD_WAIT, self.loaded.cancelled()).await;
            loaded.map_err(|_| KeyLookupError::Loading)?;
        }
        let (claim, runs) = loop {
            let time_ms = clock::now_ms();
            let released = {
                let mut state = self.state.lock();
                let recent = state.recent.get(&fingerprint);
                if let Some(key) = recent.filter(|key| key.time_ms > self.expired_until(time_ms)) {
                    let buffer_end = key.buffer_end;
                    return Ok(KeyLookup::Repeat { buffer_end });
                }
                if let Some(claimed) = state.claimed.get_mut(&fingerprint) {
                    claimed.released.get_or_insert_default().clone()
                } else if state.recent.len() >= RECENT_KEYS_MAX {
                    return Err(KeyLookupError::Overloaded);
                } else {
                    let entry = KeyEntry {
                        fingerprint,
                        time_ms,
                    };
                    // Read under the same lock as `recent`, so that a key on its way into a run is
                    // found in one of them.
                    break (KeyClaim::new(self, &mut state, entry), state.runs.clone());
                }
            };
            // I1: a repeat is not acknowledged before the first request is durable.
            released.cancelled().await;
        };
        let expired_until = self.expired_until(claim.entry.time_ms);
        for run in runs.iter().rev() {
            if run.may_contain(fingerprint) {
                let (run, log) = (run.clone(), self.log().clone());
                let buffer_end = run.buffer_end;
                let time_ms = records::blocking(move || run.find(&log, fingerprint)).await?;
                if time_ms.is_some_and(|time_ms| time_ms > expired_until) {
                    return Ok(KeyLookup::Repeat { buffer_end });
                }
            }
        }
        Ok(KeyLookup::New(claim))
    }

    /// Enqueues messages and their keys in one atomic batch. Returns the ticket and the sequence
    /// number after the last message.
    pub(crate) async fn enqueue(
        &self,
        claims: Vec<KeyClaim>,
        messages: &[Message],
    ) -> Result<(KeyedTicket, u64), LogError> {
        let stream = self.new_keys_stream()?;
        let bytes: usize = messages.iter().map(Message::size).sum();
        if bytes > LARGE_REQUEST_BYTES {
            // The log writes a new stream's declaration only along with another batch, but takes
            // a very large batch only when nothing else waits. An empty record breaks the tie.
            self.write(|batch| records::append(batch, stream, &[]))
                .await?;
        }

        let entries: Vec<_> = claims.iter().map(|claim| claim.entry).collect();
        let enqueued = self.buffer.enqueue_with(messages, |batch| {
            for entries in entries.chunks(maintenance::RECORD_KEYS) {
                records::append(batch, stream, entries);
            }
        });
        let (ticket, buffer_end) = enqueued.await?;

        let request = StoredRequest {
            buffer_end,
            bytes: bytes / claims.len().max(1),
        };
        Ok((KeyedTicket(Some((ticket, claims, request))), buffer_end))
    }

    /// Evicts keys if they take disk space that messages need (I8).
    pub(crate) fn release_space(&self) {
        if !self.state.lock().runs.is_empty() {
            self.maintenance_due.notify_one();
        }
    }

    pub(crate) fn status(&self) -> IdempotencyStatus {
        let state = self.state.lock();
        let since_eviction_ms = (clock::now_ms() - state.evicted_until_ms).max(0) as u64;
        IdempotencyStatus {
            keys: state.key_count(),
            effective_window: Duration::from_millis(self.plan.window_ms.min(since_eviction_ms)),
        }
    }

    /// Returns the time up to which keys have expired at `now_ms`.
    fn expired_until(&self, now_ms: i64) -> i64 {
        now_ms - self.plan.window_ms as i64
    }

    /// Returns the number of keys per run. Runs are evicted whole, so there are at least eight.
    fn run_keys(&self) -> u64 {
        (self.plan.max_keys / 8).clamp(16, RUN_KEYS_MAX)
    }

    fn pack_keys(&self) -> u64 {
        self.run_keys().min(PACK_KEYS_MAX)
    }

    fn new_keys_stream(&self) -> Result<StreamId, AppendError> {
        if let Some(stream) = self.new_keys.get() {
            return Ok(*stream);
        }
        let stream = self.log().stream(&keys::new_keys(&self.workflow))?;
        Ok(*self.new_keys.get_or_init(|| stream))
    }

    fn log(&self) -> &Log {
        self.buffer.log()
    }
}

impl KeyState {
    fn key_count(&self) -> u64 {
        let in_runs: u64 = self.runs.iter().map(|run| run.key_count()).sum();
        in_runs + self.recent.len() as u64
    }
}

/// The exclusive right to store a request or an event. Dropping it unused leaves no key behind.
pub(crate) struct KeyClaim {
    store: Arc<IdempotencyStore>,
    entry: KeyEntry,
    /// Set once the key is durable.
    stored: Option<StoredRequest>,
}

#[derive(Clone, Copy)]
struct StoredRequest {
    buffer_end: u64,
    /// The size of its messages, divided among its keys.
    bytes: usize,
}

impl KeyClaim {
    fn new(store: &Arc<IdempotencyStore>, state: &mut KeyState, entry: KeyEntry) -> Self {
        let claimed = ClaimedKey {
            time_ms: entry.time_ms,
            is_in_run: false,
            released: None,
        };
        state.claimed.insert(entry.fingerprint, claimed);
        Self {
            store: store.clone(),
            entry,
            stored: None,
        }
    }
}

impl Drop for KeyClaim {
    fn drop(&mut self) {
        let mut state = self.store.state.lock();
        let Some(claimed) = state.claimed.remove(&self.entry.fingerprint) else {
            return;
        };
        if let Some(request) = self.stored.filter(|_| !claimed.is_in_run) {
            let key = RecentKey {
                time_ms: self.entry.time_ms,
                buffer_end: request.buffer_end,
            };
            state.recent.insert(self.entry.fingerprint, key);
            state.unpacked += 1 + (request.bytes / BYTES_PER_KEY) as u64;
            // The first key starts the expiry timer.
            if state.unpacked >= self.store.pack_keys() || state.recent.len() == 1 {
                self.store.maintenance_due.notify_one();
            }
        }
        drop(state);
        if let Some(released) = claimed.released {
            released.cancel();
        }
    }
}

/// A pending batch with a key. The key counts once the batch is durable, even if this is dropped
/// before: a sender that has disconnected is the one most likely to retry.
pub(crate) struct KeyedTicket(Option<(AppendTicket, Vec<KeyClaim>, StoredRequest)>);

impl KeyedTicket {
    /// Waits until the batch is durable.
    pub(crate) async fn wait(mut self) -> Result<(), AppendError> {
        match &mut self.0 {
            Some((ticket, ..)) => ticket.await.map(drop),
            None => Err(AppendError::Failed),
        }
    }
}

impl Drop for KeyedTicket {
    fn drop(&mut self) {
        let Some((ticket, claims, request)) = self.0.take() else {
            return;
        };
        let release = move |is_durable: bool| {
            for mut claim in claims {
                claim.stored = is_durable.then_some(request);
                drop(claim);
            }
        };
        match ticket.outcome() {
            Some(outcome) => release(outcome.is_ok()),
            None => ticket.on_durable(move |outcome| release(outcome.is_ok())),
        }
    }
}
