//! The dead-letter queue (DLQ): durable records of undeliverable messages that users can list,
//! inspect, replay and discard.
//!
//! A workflow's dead letters form a stream in the write-ahead log, so a failed delivery is recorded
//! as durably as the message itself (I3). The state of each is a two-bit mark in a register that
//! holds 8,192 marks. A prefix without open dead letters is trimmed, and [`compaction`] removes
//! the closed ones behind an open one.
//!
//! A dead letter is *open* until it is *replayed* or *discarded*. It is durable before the sink's cursor
//! passes its message, and it is marked as replayed no earlier than its replay is safe. A crash can
//! therefore repeat a dead letter or a replay, but loses neither. [`update_lock`] orders the changes of marks.
//!
//! [`sink_sync`] copies dead letters to a sink, [`coordinator`] holds the shared state of automatic
//! replay, and [`crash_guard`] finds the messages to quarantine.

mod compaction;
pub(crate) mod coordinator;
pub(crate) mod correction;
pub(crate) mod crash_guard;
mod document;
mod error;
mod export;
mod kept;
mod key_order;
mod marks;
mod overtaken;
pub(crate) mod pending_replays;
mod read;
mod record;
mod registry;
mod replay;
mod replay_buffer;
pub(crate) mod replay_tally;
pub(crate) mod sink_sync;
pub(crate) mod tables;
mod transfer;
mod update_lock;
mod write;

use std::{
    fmt,
    ops::Range,
    sync::{Arc, OnceLock},
};

use hermod_sdk::{Message, Text};
use hermod_wal::{Batch, Log, Seq, StreamId};
use serde::Serialize;

use crate::{
    buffer::outcomes::OutcomeLedger,
    storage::{
        envelope::ReplayOf,
        keys,
        log::{DataLog, LogError},
    },
};

use compaction::ErasureSweeps;
pub(crate) use document::{DeadLetterDocument, DeadLetterRef, ExportedLetterState, prefix};
pub use error::DeadLetterError;
use kept::{KeptIndex, KeptLayout};
pub(crate) use key_order::{KeyQueues, WAITS};
pub use overtaken::NewerRowPolicy;
pub(crate) use overtaken::OVERTAKEN;
pub(crate) use record::DeadLetterEntry;
pub(crate) use registry::DeadLetterRegistry;
pub(crate) use replay_buffer::{ReplayBuffer, ensure_sinks_exist};
pub use transfer::DeadLetterChunk;
pub(crate) use write::store_dead_letters;

/// Kind for a failure at the start of the graph. The message is stored as ingested, before
/// decoding.
pub(crate) const UNDECODED: &str = "decode";

/// Kind for a valid message that is waiting for a user's approval.
pub(crate) const APPROVAL: &str = "approval";

/// Kind for a message that repeatedly crashed the process. If that happened in the graph, the
/// message is stored as ingested.
pub(crate) const QUARANTINED: &str = "quarantined";

/// Like [`QUARANTINED`], but for a replayed dead letter, which is already decoded.
pub(crate) const QUARANTINED_REPLAY: &str = "quarantined_replay";

/// Kind for a sink's output that a fix or a replay has made after the sink had passed the message.
pub(crate) const REROUTED: &str = "rerouted";

/// Where a message failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case", tag = "at", content = "id")]
pub enum DeadLetterOrigin {
    /// A sink rejected the message. It is stored as the sink received it.
    Sink(Text),
    /// A step failed. The message is stored as it entered the graph.
    Node(Text),
    /// The log is corrupt at this location. The dead letter is a placeholder for the unreadable
    /// messages (I6).
    Log(Text),
}

impl fmt::Display for DeadLetterOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sink(id) => write!(f, "sink {id}"),
            Self::Node(id) => write!(f, "step {id}"),
            Self::Log(location) => write!(f, "write-ahead log, {location}"),
        }
    }
}

/// The state of a dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DeadLetterState {
    /// Not yet replayed or discarded.
    Open,
    /// Replayed into the workflow as a new message.
    Replayed,
    /// Discarded by a user.
    Discarded,
}

/// A dead letter, as presented to users.
#[derive(Clone, Debug, PartialEq)]
pub struct DeadLetter {
    /// Sequence number in the workflow's dead-letter queue.
    pub seq: u64,
    /// The message.
    pub message: Message,
    /// Why delivery failed, as reported by the target.
    pub reason: String,
    /// Where it failed.
    pub origin: DeadLetterOrigin,
    /// Sinks that did not receive the message.
    pub sinks: Vec<Text>,
    /// Kind of failure: a value of [`hermod_sdk::ErrorKind::name`], `transform`, `decode` (the
    /// message is stored as ingested), or `quarantined` (it repeatedly crashed the process).
    pub kind: Text,
    /// Number of delivery attempts.
    pub attempts: u32,
    /// Time it became a dead letter, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// Current state.
    pub state: DeadLetterState,
    /// The earlier dead letter, if this one is a replay that failed again.
    pub replay_of: Option<ReplayOf>,
}

impl DeadLetter {
    /// Returns whether this is a placeholder for corrupt messages or for one too large for the log.
    /// There is nothing to replay.
    pub fn is_lost(&self) -> bool {
        matches!(self.origin, DeadLetterOrigin::Log(_))
    }

    /// Returns whether the message ID, key or payload contains `text`.
    pub fn contains(&self, text: &str) -> bool {
        let message = &self.message;
        let key = message.key.as_deref().unwrap_or_default();
        let payload = message.payload.bytes();
        let finder = memchr::memmem::Finder::new(text);
        let mut parts = [message.id.as_bytes(), key, &payload].into_iter();
        parts.any(|part| finder.find(part).is_some())
    }
}

/// A workflow's dead-letter queue. Also usable while the workflow is stopped.
#[derive(Clone)]
pub struct DeadLetterQueue {
    log: DataLog,
    workflow: Text,
    stream: StreamId,
    update_lock: update_lock::UpdateLock,
    key_queues: Arc<KeyQueues>,
    /// Stream of closed sequence numbers, if a dead-letter sink must be notified of them.
    closed_stream: Arc<OnceLock<StreamId>>,
    is_owned_elsewhere: bool,
    due_sweeps: Option<Arc<ErasureSweeps>>,
}

impl DeadLetterQueue {
    /// Opens a workflow's dead-letter queue if it exists in the log.
    pub fn open(log: &Log, workflow: &str) -> Option<Self> {
        let stream = log.find_stream(&keys::dead_letter_stream(workflow))?;
        Some(Self::with_stream(
            DataLog::new(log.clone()),
            workflow.into(),
            stream,
        ))
    }

    /// Returns the IDs of all workflows that have a dead-letter queue in the log.
    pub fn workflows(log: &Log) -> Vec<String> {
        let prefix = keys::dead_letter_stream("");
        let names = log.streams().into_iter().map(|stream| stream.name);
        let mut ids: Vec<_> = names
            .filter_map(|name| name.strip_prefix(&prefix).map(str::to_owned))
            .collect();
        ids.sort();
        ids
    }

    /// Opens a workflow's dead-letter queue, creating the stream if needed.
    pub(crate) fn create(log: &DataLog, workflow: &Text) -> Result<Self, LogError> {
        let stream = log.log().stream(&keys::dead_letter_stream(workflow))?;
        Ok(Self::with_stream(log.clone(), workflow.clone(), stream))
    }

    fn with_stream(log: DataLog, workflow: Text, stream: StreamId) -> Self {
        let closed_stream = log.log().find_stream(&keys::closed_dead_letters(&workflow));
        Self {
            closed_stream: Arc::new(closed_stream.map_or_else(OnceLock::new, OnceLock::from)),
            log,
            workflow,
            stream,
            update_lock: update_lock::UpdateLock::default(),
            key_queues: Arc::default(),
            is_owned_elsewhere: false,
            due_sweeps: None,
        }
    }

    /// Marks the workflow as owned by another node. Replays then go into a separate orphaned buffer
    /// that must be drained on this node
    /// ([`Engine::drain_orphaned`](crate::Engine::drain_orphaned)).
    #[must_use]
    pub fn elsewhere(self) -> Self {
        Self {
            is_owned_elsewhere: true,
            ..self
        }
    }

    /// Returns the streams that hold the dead letters.
    pub(crate) fn streams(&self) -> Vec<StreamId> {
        (0..2)
            .filter_map(|side| {
                self.log
                    .log()
                    .find_stream(&keys::kept_dead_letters(&self.workflow, side))
            })
            .chain([self.stream])
            .collect()
    }

    /// Returns the numbers of the dead letters that compaction has not reached.
    fn stream_range(&self) -> Range<u64> {
        let bounds = self.log.log().bounds(self.stream);
        bounds.map_or(0..0, |bounds| bounds.first.0..bounds.durable.0)
    }

    fn kept_index(&self) -> KeptIndex {
        KeptIndex::read(self.log.log(), &self.workflow)
    }

    /// Waits until the log applies no backpressure.
    pub(crate) async fn wait_for_log_capacity(&self) {
        self.log.log().wait_for_capacity().await;
    }

    /// Returns the per-key queues that preserve order behind dead letters.
    pub(crate) fn key_queues(&self) -> &KeyQueues {
        &self.key_queues
    }

    /// Blocks other dead-letter state changes until the guard is dropped.
    pub(crate) async fn lock_updates(&self) -> tokio::sync::OwnedMutexGuard<()> {
        self.update_lock.lock().await
    }

    /// Returns the first retained sequence number and the next one to be assigned.
    pub fn bounds(&self) -> (u64, u64) {
        let range = self.stream_range();
        let first_kept = KeptLayout::read(self.log.log(), &self.workflow).first_open;
        (first_kept.unwrap_or(range.start), range.end)
    }

    /// Returns the number of open dead letters.
    pub fn count(&self) -> u64 {
        self.count_between(0, u64::MAX)
    }

    /// Returns the number of open dead letters in `from..until`.
    pub fn count_between(&self, from: u64, until: u64) -> u64 {
        let range = self.stream_range();
        let kept = self.count_kept(&self.kept_index(), from..until.min(range.start));
        kept + marks::count_open(
            self.log.log(),
            &self.workflow,
            range.start.max(from),
            range.end.min(until),
        )
    }

    fn count_kept(&self, index: &KeptIndex, range: Range<u64>) -> u64 {
        let mut states = marks::MarkReader::new(self.log.log(), &self.workflow);
        index
            .numbers(range.start)
            .take_while(|seq| *seq < range.end)
            .filter(|seq| states.state(*seq) == DeadLetterState::Open)
            .count() as u64
    }

    /// Returns up to `limit` dead letters starting at `from`, including the closed ones whose space
    /// has not been freed yet. Their sequence numbers can therefore have gaps.
    ///
    /// # Errors
    /// [`DeadLetterError::Damaged`] identifies an unreadable record; continue after it.
    pub fn list(&self, from: u64, limit: usize) -> Result<Vec<DeadLetter>, DeadLetterError> {
        self.read(from, limit, record::decode)
    }

    /// Like [`list`](Self::list), but with empty messages, for callers that only need the origin
    /// and reason of many failures.
    ///
    /// # Errors
    /// [`DeadLetterError::Damaged`] identifies an unreadable record; continue after it.
    pub fn list_failures(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<DeadLetter>, DeadLetterError> {
        self.read(from, limit, record::decode_failure)
    }

    /// Returns the state of a dead letter, or `None` if it was closed too long ago to tell how.
    pub(crate) fn state_of(&self, seq: u64) -> Option<DeadLetterState> {
        let state = marks::MarkReader::new(self.log.log(), &self.workflow).state(seq);
        let is_known = state != DeadLetterState::Open
            || seq >= self.stream_range().start
            || self.kept_index().numbers(seq).next() == Some(seq);
        is_known.then_some(state)
    }

    /// Returns one dead letter.
    ///
    /// # Errors
    /// [`DeadLetterError::Closed`] if it follows an open one and its space has been freed.
    pub fn get(&self, seq: u64) -> Result<DeadLetter, DeadLetterError> {
        let (first, next) = self.bounds();
        if seq < first || seq >= next {
            return Err(DeadLetterError::Missing { seq, first, next });
        }

        // If the dead letter is gone, the list starts at a later one.
        let found = match self.list(seq, 1) {
            Err(DeadLetterError::Damaged { seq: later, .. }) if later > seq => None,
            listed => listed?.pop().filter(|found| found.seq == seq),
        };
        found.ok_or(DeadLetterError::Closed { seq })
    }

    /// Returns the dead letters in `seqs`. Fails if any of them is missing or closed.
    pub(crate) fn get_open(&self, seqs: &[u64]) -> Result<Vec<DeadLetter>, DeadLetterError> {
        seqs.iter()
            .map(|seq| {
                let dead_letter = self.get(*seq)?;
                match dead_letter.state {
                    DeadLetterState::Open => Ok(dead_letter),
                    _ => Err(DeadLetterError::Closed { seq: *seq }),
                }
            })
            .collect()
    }

    /// Permanently discards dead letters and returns their count.
    pub async fn discard(&self, seqs: &[u64]) -> Result<u64, DeadLetterError> {
        let _guard = self.lock_updates().await;
        let dead_letters = self.get_open(seqs)?;
        let write = self.log.write(|batch| {
            self.put_discarded_changes(&dead_letters, batch);
            self.put_marks(&dead_letters, DeadLetterState::Discarded, batch);
        });
        write.await?;
        self.key_queues.on_closed(&dead_letters);
        Ok(dead_letters.len() as u64)
    }

    /// Records the new state of dead letters.
    pub(crate) async fn mark(
        &self,
        dead_letters: &[DeadLetter],
        state: DeadLetterState,
    ) -> Result<(), LogError> {
        self.log
            .write(|batch| self.put_marks(dead_letters, state, batch))
            .await
    }

    fn put_marks(&self, dead_letters: &[DeadLetter], state: DeadLetterState, batch: &mut Batch) {
        let range = self.stream_range();
        let seqs: Vec<u64> = dead_letters
            .iter()
            .map(|dead_letter| dead_letter.seq)
            .collect();
        self.put_closed(&seqs, batch);
        let first_open = marks::put(
            self.log.log(),
            &self.workflow,
            &seqs,
            state,
            range.clone(),
            batch,
        );
        if first_open > range.start {
            batch.trim(self.stream, Seq(first_open));
        }
        batch.reserved();
    }

    /// Writes dead letters and additional operations in one atomic batch, and waits until it is
    /// durable.
    ///
    /// # Durability
    /// Once this returns, a cursor may advance past the messages (I3).
    pub(crate) async fn write_with(
        &self,
        entries: &[DeadLetterEntry],
        add_operations: impl Fn(&mut Batch),
    ) -> Result<(), LogError> {
        self.write_failures(entries, None, add_operations).await
    }

    /// Like [`Self::write_with`], and records the dead letters in the ledger of their buffer.
    pub(crate) async fn write_failures(
        &self,
        entries: &[DeadLetterEntry],
        ledger: Option<&OutcomeLedger>,
        add_operations: impl Fn(&mut Batch),
    ) -> Result<(), LogError> {
        let enqueued = self.log.enqueue(|| {
            let mut batch = Batch::new();
            for entry in entries {
                batch.append_with(self.stream, |out| record::encode(entry, out));
            }
            add_operations(&mut batch);
            // I8: dead letters may use the reserved disk space.
            batch.reserved();
            batch
        });
        let ticket = enqueued.await?;
        let first = ticket.first(self.stream).map_or(0, |first| first.0);
        ticket.await?;
        self.key_queues.on_opened(first, entries);
        if let Some(ledger) = ledger {
            for (number, entry) in (first..).zip(entries) {
                ledger.record_dead_letter(&entry.sinks, entry.buffer_seq, number);
            }
        }
        Ok(())
    }
}

/// Approximate size of one dead-letter write. A single request body can produce more dead letters
/// than fit in a log batch.
const WRITE_CHUNK_BYTES: usize = 256 << 10;

/// Returns how many of the entries fit in one write, at least one.
pub(crate) fn chunk_len(entries: &[DeadLetterEntry]) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&DeadLetterEntry| {
        let is_first = bytes == 0;
        bytes += entry.message.size();
        is_first || bytes <= WRITE_CHUNK_BYTES
    };
    entries.iter().take_while(fits).count()
}

fn corrupt_error(seq: u64, error: &dyn std::fmt::Display) -> DeadLetterError {
    DeadLetterError::Damaged {
        seq,
        reason: error.to_string(),
    }
}
