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
    LogState, OptionalSend,
    storage::{IOFlushed, RaftLogStorage},
};
use serde::{Serialize, de::DeserializeOwned};

use super::{
    RaftError, codec,
    type_config::{Group, RaftLogEntry, RaftLogId, RaftVote, next_index},
};
use crate::{
    consensus::RaftLogWriter,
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
    writer: RaftLogWriter,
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
    /// Otherwise the core would campaign immediately, without a pre-vote and in a term that a disk
    /// which was set back may have forgotten.
    pub(crate) fn start_as_follower(&self) {
        self.shared.inner().start_as_follower = true;
    }

    /// Opens or creates the log.
    pub(crate) fn open(dir: &Path) -> Result<Self, RaftError> {
        Self::from_wal(Log::open(LogOptions {
            segment_bytes: SEGMENT_BYTES,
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
            writer: RaftLogWriter::new(wal.clone(), stream),
            wal,
            stream,
            inner: Mutex::new(inner),
        });
        Ok(Self { shared })
    }

    /// Returns how long this log's writes take.
    pub(crate) fn sync_times(&self) -> &SyncTimes {
        self.shared.writer.sync_times()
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

    /// Appends a batch, waiting for space if necessary, because writes to this log must not fail.
    async fn enqueue(&self, build: impl Fn() -> io::Result<Batch>) -> io::Result<AppendTicket> {
        loop {
            let mut batch = build()?;
            batch.reserved();
            match self.wal.append(batch) {
                Err(AppendError::Full | AppendError::Busy) => {
                    let _sync = SyncTimes::start(self.writer.sync_times());
                    self.wal.wait_for_capacity().await;
                }
                other => return other.map_err(io::Error::other),
            }
        }
    }

    /// Writes a batch durably.
    async fn write(&self, fill: impl Fn(&mut Batch)) -> io::Result<()> {
        let ticket = self.enqueue(|| {
            let mut batch = Batch::new();
            fill(&mut batch);
            Ok(batch)
        });
        self.writer.wait_for(ticket.await?).await
    }
}

impl RaftLogStorage<Group> for RaftLogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Group>> {
        let inner = self.shared.inner();
        Ok(LogState {
            last_purged_log_id: inner.purged,
            last_log_id: inner.last,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &RaftVote) -> io::Result<()> {
        let value = encode(&Some(*vote))?;
        // If a crash lost the vote, the node could vote twice in one term.
        self.shared.write(|batch| batch.set(VOTE, &value)).await?;

        let mut inner = self.shared.inner();
        inner.vote = Some(*vote);
        inner.history.set_vote(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> io::Result<()> {
        let mut inner = self.shared.inner();
        let first_new = next_index(inner.committed.as_ref());
        inner.is_commit_urgent |= inner.routine_from.is_none_or(|index| first_new < index);
        inner.committed = committed;
        inner.history.commit(committed);
        inner.committed_pending = true;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<RaftLogId>> {
        let inner = self.shared.inner();
        Ok(inner.committed.min(inner.last))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Group>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftLogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut encoded = Vec::new();
        for entry in entries {
            let bytes = encode(&entry)?;
            encoded.push((entry, bytes));
        }
        let Some((first, _)) = encoded.first() else {
            callback.io_completed(Ok(()));
            return Ok(());
        };

        let shared = &self.shared;
        let committed = shared.inner().take_pending_committed()?;
        let bytes = encoded.iter().map(|(_, bytes)| bytes.len()).sum();
        let ticket = shared.enqueue(|| {
            let mut batch = shared.writer.entries_from(first.log_id.index, bytes)?;
            for (_, bytes) in &encoded {
                batch.append(shared.stream, bytes);
            }
            if let Some(committed) = &committed {
                batch.set(COMMITTED, committed);
            }
            Ok(batch)
        });
        let ticket = ticket.await?;

        shared.inner().push(encoded);
        shared.writer.report(ticket, callback);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<RaftLogId>) -> io::Result<()> {
        let end = next_index(last.as_ref());
        let stream = self.shared.stream;
        self.shared
            .write(|batch| batch.rewind(stream, Seq(end)))
            .await?;

        let shared = Arc::clone(&self.shared);
        let last = tokio::task::spawn_blocking(move || last_entry(&shared.wal, shared.stream));
        let last = last.await?.map_err(io::Error::other)?;

        let mut inner = self.shared.inner();
        inner.last = last.or(inner.purged);
        inner.truncate_tail_from(end);
        inner.history.truncate(end);
        Ok(())
    }

    /// openraft purges only what a durable snapshot contains.
    async fn purge(&mut self, id: RaftLogId) -> io::Result<()> {
        let (purged, history) = {
            let mut inner = self.shared.inner();
            inner.purged = inner.purged.max(Some(id));
            inner.last = inner.last.max(Some(id));
            inner.evict_tail_below(id.index + 1);
            inner.history.purge(id);
            (
                encode(&inner.purged)?,
                encode(&Some(inner.history.committed()))?,
            )
        };

        let trim = self.shared.write(|batch| {
            batch.trim(self.shared.stream, Seq(id.index + 1));
            batch.set(PURGED, &purged);
            batch.set(HISTORY, &history);
        });
        trim.await
    }
}

impl RaftLogState {
    /// Takes the encoded `committed` value if it has not been written yet.
    fn take_pending_committed(&mut self) -> io::Result<Option<Vec<u8>>> {
        self.is_commit_urgent = false;
        if !std::mem::take(&mut self.committed_pending) {
            return Ok(None);
        }
        encode(&self.committed).map(Some)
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

fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    codec::encode(value).map_err(io::Error::other)
}

fn read_register<T: DeserializeOwned>(
    wal: &Log,
    name: &'static str,
) -> Result<Option<T>, RaftError> {
    match wal.register(name) {
        Some(value) => {
            codec::decode::<Option<T>>(&value).map_err(|error| RaftError::malformed(name, error))
        }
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
    let entry: RaftLogEntry = codec::decode(&record.payload)
        .map_err(|error| RaftError::malformed(format!("entry {from}"), error))?;
    Ok(Some(entry.log_id))
}
