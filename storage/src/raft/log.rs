//! The Raft log: a stream of entries and a few registers in a dedicated write-ahead log.

#[cfg(test)]
mod kill;
#[cfg(test)]
mod power;
mod read;
mod rollback;
#[cfg(test)]
pub(crate) mod tests;

use std::{
    collections::VecDeque,
    io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_wal::{
    AppendError, AppendTicket, Batch, Log, LogOptions, LogReadLimit, LogWriteState, ReadVisibility,
    Seq, StreamId,
};
use openraft::{
    LogState, OptionalSend, StorageError,
    storage::{LogFlushed, RaftLogStorage},
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::sync::watch;

use super::{
    RaftError, codec,
    type_config::{Group, RaftLogEntry, RaftLogId, RaftStorageIoError, RaftVote, next_index},
};
use crate::{
    election::SyncTimes,
    rollback::{LogHistory, ReplicaHistory},
};

/// The stream that holds the entries. An entry's sequence number is its Raft index.
pub(crate) const STREAM: &str = "raft";
const VOTE: &str = "vote";
const COMMITTED: &str = "committed";
const PURGED: &str = "purged";
const HISTORY: &str = "history";
const VOTE_FLOOR: &str = "floor";

/// An entry is at most 2 MiB, so a segment fits two of them plus its table.
const SEGMENT_BYTES: u32 = 4 << 20;
/// Bytes of recent entries cached in memory, which followers and the state machine read next.
const TAIL_BYTES_MAX: usize = 16 << 20;
/// A small entry takes many times its encoded size in memory, so their number is limited too.
const TAIL_ENTRIES_MAX: usize = 512;
/// Interval in bytes between the size checkpoints used by [`RaftLogStore::purge_index`].
const CHECKPOINT_INTERVAL_BYTES: u64 = 1 << 20;

/// The Raft log storage. Clones share the same log.
#[derive(Clone, Debug)]
pub(crate) struct RaftLogStore {
    shared: Arc<SharedRaftLog>,
}

#[derive(Debug)]
struct SharedRaftLog {
    wal: Log,
    stream: StreamId,
    inner: Mutex<RaftLogState>,
    sync_times: Arc<SyncTimes>,
    /// The index after the latest durable snapshot.
    snapshot: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct RaftLogState {
    vote: Option<RaftVote>,
    /// Whether to hide from the core that this node was the leader before the restart.
    start_as_follower: bool,
    committed: Option<RaftLogId>,
    /// Whether `committed` has not been written yet. It is written with the next entries.
    committed_pending: bool,
    /// The index from which all entries are [routine](rollback::is_routine).
    routine_from: Option<u64>,
    /// Whether `committed` may have passed any other entry since it was written.
    is_commit_urgent: bool,
    purged: Option<RaftLogId>,
    /// A trim up to this entry is pending until a snapshot at or above it is durable.
    pending_trim: Option<RaftLogId>,
    last: Option<RaftLogId>,
    history: ReplicaHistory,
    /// This member votes for no candidate whose log ends before this entry.
    vote_floor: Option<RaftLogId>,
    /// The most recent entries, contiguous, with their sizes.
    tail: VecDeque<(RaftLogEntry, usize)>,
    tail_bytes: usize,
    /// Bytes appended since the log was opened.
    appended_bytes: u64,
    /// Pairs of a total byte count and the first index after it.
    size_checkpoints: VecDeque<(u64, u64)>,
}

impl RaftLogStore {
    /// Makes the core start as a follower, even if the node was the leader when it stopped.
    ///
    /// Otherwise the core would resume leadership immediately. If the other members have already
    /// started an election, that delays it by another round, while this node cannot serve yet.
    pub(crate) fn start_as_follower(&self) {
        self.shared.inner().start_as_follower = true;
    }

    /// Opens or creates the log.
    pub(crate) fn open(dir: &Path) -> Result<Self, RaftError> {
        Self::from_wal(Log::open(LogOptions {
            segment_bytes: SEGMENT_BYTES,
            // At most one append is in flight, plus a vote and a trim.
            pending_bytes_max: 64 << 20,
            tail_bytes_max: 1 << 20,
            spare_segments: 2,
            ..LogOptions::new(dir)
        })?)
    }

    /// Wraps an open write-ahead log.
    fn from_wal(wal: Log) -> Result<Self, RaftError> {
        if let Some(damage) = wal.recovery().damage.first() {
            // I6: a member with a hole in its log could vote without knowing the entries it has
            // lost.
            return Err(RaftError::Damaged {
                segment: damage.segment,
                offset: damage.offset,
            });
        }
        if wal.streams().iter().any(|stream| stream.lost > 0) {
            return Err(RaftError::Incomplete);
        }
        let stream = wal.stream(STREAM).map_err(RaftError::Append)?;
        let mut inner = RaftLogState {
            vote: read_register(&wal, VOTE)?,
            committed: read_register(&wal, COMMITTED)?,
            purged: read_register(&wal, PURGED)?,
            vote_floor: read_register(&wal, VOTE_FLOOR)?,
            ..RaftLogState::default()
        };
        inner.last = last_entry(&wal, stream)?.or(inner.purged);

        let indexes = wal
            .bounds(stream)
            .map_or(0..0, |bounds| bounds.first.0..bounds.next.0);
        let stored = LogHistory::scan(indexes, |index| {
            read_log_id(&wal, stream, Seq(index))?.ok_or(RaftError::Incomplete)
        })?;
        let saved = read_register(&wal, HISTORY)?.unwrap_or_default();
        inner.history = ReplicaHistory::new(saved, stored, inner.vote);
        inner.history.commit(inner.purged);
        inner.history.commit(inner.committed);

        let shared = Arc::new(SharedRaftLog {
            wal,
            stream,
            inner: Mutex::new(inner),
            sync_times: Arc::default(),
            snapshot: watch::Sender::new(0),
        });
        Ok(Self { shared })
    }

    /// Returns how long the core waits for this log.
    pub(crate) fn sync_times(&self) -> &SyncTimes {
        &self.shared.sync_times
    }

    /// Returns the last purged log ID.
    pub(crate) fn purged(&self) -> Option<RaftLogId> {
        self.shared.inner().purged
    }

    /// Returns whether the log has never held an entry or a vote.
    pub(crate) fn is_pristine(&self) -> bool {
        let inner = self.shared.inner();
        inner.vote.is_none() && inner.last.is_none()
    }

    /// Returns whether the disk has space beyond the reserve for essential writes.
    pub(crate) fn has_free_space(&self) -> bool {
        !matches!(self.shared.wal.state(), LogWriteState::Full { .. })
    }

    /// Records that a snapshot is durable, and performs any trim that was waiting for it.
    pub(crate) fn snapshot_is_durable(&self, next: u64) {
        self.shared.snapshot.send_if_modified(|current| {
            let advanced = *current < next;
            *current = next.max(*current);
            advanced
        });
        self.shared.trim();
    }

    /// Returns the index up to which entries can be purged while retaining about `keep_bytes` for
    /// lagging followers.
    pub(crate) fn purge_index(&self, keep_bytes: u64) -> Option<u64> {
        let mut inner = self.shared.inner();
        let limit = inner.appended_bytes.checked_sub(keep_bytes)?;
        let mut purge_index = None;
        while let Some(&(bytes, index)) = inner.size_checkpoints.front()
            && bytes <= limit
        {
            purge_index = Some(index);
            inner.size_checkpoints.pop_front();
        }
        purge_index.and_then(|index| index.checked_sub(1))
    }

    /// Closes the log. All appended entries are durable on return.
    pub(crate) fn close(&self) {
        self.flush_committed();
        if let Err(error) = self.shared.wal.close() {
            tracing::error!(%error, "the log of the metadata store did not close cleanly");
        }
    }
}

impl SharedRaftLog {
    fn inner(&self) -> MutexGuard<'_, RaftLogState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the sequence number of the first record.
    fn first_index(&self) -> u64 {
        let bounds = self.wal.bounds(self.stream);
        bounds.map_or(0, |bounds| bounds.first.0)
    }

    /// Returns the sequence number of the next record.
    fn next_append_index(&self) -> u64 {
        let bounds = self.wal.bounds(self.stream);
        bounds.map_or(0, |bounds| bounds.next.0)
    }

    /// Writes the pending trim once a snapshot at or above it is durable. Before that, a crash
    /// could lose both the entries and the snapshot.
    fn trim(&self) {
        let mut inner = self.inner();
        let Some(id) = inner
            .pending_trim
            .filter(|id| id.index < *self.snapshot.borrow())
        else {
            return;
        };
        let mut batch = Batch::new();
        batch.reserved();
        let written = encode(&Some(id)).map_err(|error| error.to_string());
        let written = written.and_then(|value| {
            batch.trim(self.stream, Seq(id.index + 1));
            batch.set(PURGED, &value);
            let history = encode(&Some(inner.history.committed()));
            batch.set(HISTORY, &history.map_err(|error| error.to_string())?);
            self.wal.append(batch).map_err(|error| error.to_string())
        });
        match written {
            // No need to wait: if the trim is lost, the next start just finds a few more entries.
            Ok(_ticket) => inner.pending_trim = None,
            Err(error) => tracing::warn!(%error, "could not trim the metadata log"),
        }
    }

    /// Waits for a pending trim if appending the next entry would otherwise leave a hole.
    async fn await_pending_trim(&self) {
        let mut snapshot = self.snapshot.subscribe();
        loop {
            let pending = {
                let inner = self.inner();
                inner
                    .pending_trim
                    .filter(|id| self.next_append_index() <= id.index)
            };
            let Some(id) = pending else { return };
            if snapshot.wait_for(|next| *next > id.index).await.is_err() {
                return;
            }
            self.trim();
        }
    }

    /// Appends a batch, waiting for space if necessary, because writes to this log must not fail.
    async fn write(&self, fill: impl Fn(&mut Batch)) -> Result<AppendTicket, AppendError> {
        loop {
            let mut batch = Batch::new();
            batch.reserved();
            fill(&mut batch);
            match self.wal.append(batch) {
                Err(AppendError::Full | AppendError::Busy) => {
                    self.sync_times.measure(self.wal.wait_for_capacity()).await;
                }
                other => return other,
            }
        }
    }
}

impl RaftLogStorage<Group> for RaftLogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Group>, StorageError<u64>> {
        let inner = self.shared.inner();
        Ok(LogState {
            last_purged_log_id: inner.purged,
            last_log_id: inner.last,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> Result<(), StorageError<u64>> {
        let value = encode(&Some(*vote)).map_err(RaftStorageIoError::write_vote)?;
        let write = self.shared.write(|batch| batch.set(VOTE, &value)).await;
        let ticket = write.map_err(|error| RaftStorageIoError::write_vote(&error))?;
        // If a crash lost the vote, the node could vote twice in one term.
        let durable = self.sync_times().measure(ticket).await;
        durable.map_err(|error| RaftStorageIoError::write_vote(&error))?;
        let mut inner = self.shared.inner();
        inner.vote = Some(*vote);
        inner.history.set_vote(*vote);
        Ok(())
    }

    async fn read_vote(&mut self) -> Result<Option<RaftVote>, StorageError<u64>> {
        let inner = self.shared.inner();
        let mut vote = inner.vote;
        if inner.start_as_follower
            && let Some(vote) = &mut vote
        {
            // The term and candidate stay as they are on disk, so the node still votes for no one
            // else in this term.
            vote.committed = false;
        }
        Ok(vote)
    }

    async fn save_committed(
        &mut self,
        committed: Option<RaftLogId>,
    ) -> Result<(), StorageError<u64>> {
        let mut inner = self.shared.inner();
        let first_new = next_index(inner.committed.as_ref());
        inner.is_commit_urgent |= inner.routine_from.is_none_or(|index| first_new < index);
        inner.committed = committed;
        inner.history.commit(committed);
        inner.committed_pending = true;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<RaftLogId>, StorageError<u64>> {
        let inner = self.shared.inner();
        Ok(inner.committed.min(inner.last))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<Group>,
    ) -> Result<(), StorageError<u64>>
    where
        I: IntoIterator<Item = RaftLogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded = Vec::new();
        for entry in entries {
            let bytes =
                codec::encode(&entry).map_err(|error| RaftStorageIoError::write_logs(&error))?;
            encoded.push((entry, bytes));
        }
        let Some((first, _)) = encoded.first() else {
            callback.log_io_completed(Ok(()));
            return Ok(());
        };
        let first = first.log_id.index;
        self.shared.await_pending_trim().await;
        let committed = self.shared.inner().take_pending_committed()?;
        let (stream, next) = (self.shared.stream, self.shared.next_append_index());
        let written = self.shared.write(|batch| {
            if first != next {
                // Only an empty stream may start at another index; the log rejects a hole.
                batch.start_at(stream, Seq(first));
            }
            for (_, bytes) in &encoded {
                batch.append(stream, bytes);
            }
            if let Some(committed) = &committed {
                batch.set(COMMITTED, committed);
            }
        });
        let ticket = written.await;
        let ticket = ticket.map_err(|error| RaftStorageIoError::write_logs(&error))?;
        self.shared.inner().push(encoded);

        let sync_times = Arc::clone(&self.shared.sync_times);
        sync_times.start();
        // I1: runs on the writer thread, after the group commit's fsync.
        ticket.on_durable(move |outcome| {
            sync_times.finish();
            callback.log_io_completed(outcome.map(drop).map_err(io::Error::other));
        });
        Ok(())
    }

    async fn truncate(&mut self, id: RaftLogId) -> Result<(), StorageError<u64>> {
        let stream = self.shared.stream;
        let write = self
            .shared
            .write(|batch| batch.rewind(stream, Seq(id.index)));
        let ticket = write.await;
        let ticket = ticket.map_err(|error| RaftStorageIoError::write_logs(&error))?;
        let durable = self.sync_times().measure(ticket).await;
        durable.map_err(|error| RaftStorageIoError::write_logs(&error))?;
        let shared = Arc::clone(&self.shared);
        let last = tokio::task::spawn_blocking(move || last_entry(&shared.wal, shared.stream));
        let last = last
            .await
            .map_err(|error| RaftStorageIoError::read_logs(&error))?;
        let last = last.map_err(|error| RaftStorageIoError::read_logs(&error))?;
        let mut inner = self.shared.inner();
        inner.last = last.or(inner.purged);
        inner.truncate_tail_from(id.index);
        inner.history.truncate(id.index);
        Ok(())
    }

    async fn purge(&mut self, id: RaftLogId) -> Result<(), StorageError<u64>> {
        {
            let mut inner = self.shared.inner();
            inner.purged = inner.purged.max(Some(id));
            inner.pending_trim = inner.pending_trim.max(Some(id));
            inner.last = inner.last.max(Some(id));
            inner.evict_tail_below(id.index + 1);
            inner.history.purge(id);
        }
        self.shared.trim();
        Ok(())
    }
}

impl RaftLogState {
    /// Takes the encoded `committed` value if it has not been written yet.
    fn take_pending_committed(&mut self) -> Result<Option<Vec<u8>>, StorageError<u64>> {
        self.is_commit_urgent = false;
        if !std::mem::take(&mut self.committed_pending) {
            return Ok(None);
        }
        let value = encode(&self.committed).map_err(RaftStorageIoError::write_logs)?;
        Ok(Some(value))
    }

    fn push(&mut self, encoded: Vec<(RaftLogEntry, Vec<u8>)>) {
        for (entry, bytes) in encoded {
            self.routine_from = rollback::is_routine(&entry)
                .then(|| self.routine_from.unwrap_or(entry.log_id.index));
            self.last = Some(entry.log_id);
            self.history.append(entry.log_id);
            self.appended_bytes += bytes.len() as u64;
            let checkpointed_bytes = self.size_checkpoints.back().map_or(0, |(bytes, _)| *bytes);
            if self.appended_bytes - checkpointed_bytes >= CHECKPOINT_INTERVAL_BYTES {
                self.size_checkpoints
                    .push_back((self.appended_bytes, entry.log_id.index + 1));
            }
            self.tail_bytes += bytes.len();
            self.tail.push_back((entry, bytes.len()));
        }
        while self.tail.len() > TAIL_ENTRIES_MAX
            || (self.tail_bytes > TAIL_BYTES_MAX && self.tail.len() > 1)
        {
            self.pop_front();
        }
    }

    fn truncate_tail_from(&mut self, index: u64) {
        while let Some((entry, bytes)) = self.tail.back()
            && entry.log_id.index >= index
        {
            self.tail_bytes -= bytes;
            self.tail.pop_back();
        }
    }

    fn evict_tail_below(&mut self, index: u64) {
        while let Some((entry, _)) = self.tail.front()
            && entry.log_id.index < index
        {
            self.pop_front();
        }
    }

    fn pop_front(&mut self) {
        if let Some((_, bytes)) = self.tail.pop_front() {
            self.tail_bytes -= bytes;
        }
    }

    /// Returns the half-open range of indexes in the log.
    fn range(&self) -> (u64, u64) {
        (
            next_index(self.purged.as_ref()),
            next_index(self.last.as_ref()),
        )
    }
}

fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, openraft::AnyError> {
    codec::encode(value).map_err(|error| openraft::AnyError::new(&error))
}

fn read_register<T: DeserializeOwned>(
    wal: &Log,
    name: &'static str,
) -> Result<Option<T>, RaftError> {
    match wal.register(name) {
        Some(value) => codec::decode::<Option<T>>(&value).map_err(|error| RaftError::Malformed {
            what: name.into(),
            reason: error.to_string(),
        }),
        None => Ok(None),
    }
}

/// Reads the log ID of the last record.
fn last_entry(wal: &Log, stream: StreamId) -> Result<Option<RaftLogId>, RaftError> {
    let Some(bounds) = wal.bounds(stream).filter(|b| b.first < b.next) else {
        return Ok(None);
    };
    read_log_id(wal, stream, Seq(bounds.next.0 - 1))
}

fn read_log_id(wal: &Log, stream: StreamId, from: Seq) -> Result<Option<RaftLogId>, RaftError> {
    let limit = LogReadLimit {
        records: 1,
        bytes: 0,
    };
    let records = wal.read(stream, from, limit, ReadVisibility::Appended)?;
    let Some(record) = records.first() else {
        return Ok(None);
    };
    let entry: RaftLogEntry =
        codec::decode(&record.payload).map_err(|error| RaftError::Malformed {
            what: format!("entry {from}"),
            reason: error.to_string(),
        })?;
    Ok(Some(entry.log_id))
}
