//! A group's Raft log: one stream and its registers in the write-ahead log that all groups on a
//! node share.

mod rollback;

use std::{
    collections::VecDeque,
    fmt::Debug,
    io,
    ops::{Bound, Range, RangeBounds},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use hermod_storage::internal::{RaftLogWriter, ReplicaHistory, SyncTimes};
use hermod_wal::{
    AppendError, AppendTicket, Batch, Log, LogReadError, LogReadLimit, ReadVisibility, Seq,
    StreamId,
};
use openraft::{
    EntryPayload, LogState, OptionalSend, RaftLogReader,
    storage::{IOFlushed, RaftLogStorage},
};
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::{
    codec,
    sync::{blocking, lock},
    type_config::{
        GroupCommand, GroupEntry, GroupId, GroupLogId, GroupTypes, GroupVote, SegmentOp, next_index,
    },
};
pub(crate) use rollback::finish_discard;

/// Maximum bytes of entries sent to a follower at once, unless a single entry is larger.
const MAX_REPLICATION_BYTES: usize = 1 << 20;

/// Maximum bytes of recent entries cached in memory, unless a single entry is larger (I9).
const MAX_CACHE_BYTES: usize = 4 << 20;

/// An upper bound on what a record adds to a batch besides its payload.
const RECORD_OVERHEAD_BYTES: usize = 128;

/// Follows the group's ID in the name of its stream.
pub(crate) const STREAM_SUFFIX: &str = "/entries";

/// The Raft log of one group. Clones refer to the same log.
#[derive(Clone)]
pub(crate) struct GroupRaftLog {
    wal: Log,
    group: GroupId,
    stream: StreamId,
    cache: Arc<Mutex<EntryCache>>,
    pub(crate) writer: RaftLogWriter,
    /// Signals each append.
    appended: watch::Sender<()>,
    /// Whether to hide from the core that this replica had a leader before it started.
    hides_leader: bool,
    pub(crate) history: Arc<Mutex<ReplicaHistory>>,
    /// The index after the last entry that has been queued for applying.
    pub(crate) committed: Arc<AtomicU64>,
    /// The index after the last entry that is to be purged, once no request needs it.
    pub(crate) purge_requested: Arc<AtomicU64>,
}

/// The newest entries, which are usually the ones being replicated and applied.
#[derive(Default)]
struct EntryCache {
    entries: VecDeque<GroupEntry>,
    bytes: usize,
}

/// Returns the approximate size of an entry.
pub(crate) fn entry_bytes(entry: &GroupEntry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(GroupCommand::Write { ops, .. }) => {
            256 + ops.iter().map(SegmentOp::encoded_bytes).sum::<usize>()
        }
        _ => 256,
    }
}

impl EntryCache {
    fn push(&mut self, entry: GroupEntry) {
        self.bytes += entry_bytes(&entry);
        self.entries.push_back(entry);
        while self.bytes > MAX_CACHE_BYTES && self.entries.len() > 1 {
            self.pop_oldest();
        }
    }

    fn pop_oldest(&mut self) {
        self.bytes -= self.entries.pop_front().as_ref().map_or(0, entry_bytes);
    }

    fn read(&self, range: &Range<u64>, max_bytes: usize) -> Option<Vec<GroupEntry>> {
        let skip = range
            .start
            .checked_sub(self.entries.front()?.log_id.index)?;
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for entry in self.entries.iter().skip(skip as usize) {
            if entry.log_id.index >= range.end || bytes >= max_bytes {
                return Some(entries);
            }
            bytes += entry_bytes(entry);
            entries.push(entry.clone());
        }
        (entries.last()?.log_id.index + 1 == range.end).then_some(entries)
    }
}

impl GroupRaftLog {
    pub(crate) fn open(wal: Log, group: GroupId) -> io::Result<Self> {
        let stream = wal.stream(&format!("{group}{STREAM_SUFFIX}"));
        let stream = stream.map_err(io::Error::other)?;
        Ok(Self {
            writer: RaftLogWriter::new(wal.clone(), stream),
            wal,
            group,
            stream,
            cache: Arc::default(),
            appended: watch::Sender::default(),
            hides_leader: false,
            history: Arc::default(),
            committed: Arc::default(),
            purge_requested: Arc::default(),
        })
    }

    /// Returns the log for a Raft core. A restarted leader must not campaign without a pre-vote, or
    /// in a term that a disk which was set back may have forgotten.
    pub(crate) fn for_core(&self) -> Self {
        Self {
            hides_leader: true,
            ..self.clone()
        }
    }

    /// Returns how long the writes take.
    pub(crate) fn sync_times(&self) -> &SyncTimes {
        self.writer.sync_times()
    }

    /// Waits until the log reaches up to an index, durably or not.
    pub(crate) async fn wait_until_it_reaches(&self, end: u64) {
        let mut appends = self.appended.subscribe();
        drop(appends.wait_for(|()| self.stored_range().end >= end).await);
    }

    fn register_name(&self, name: &str) -> String {
        format!("{}/{name}", self.group)
    }

    fn register<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let value = self.wal.register(&self.register_name(name));
        value.map(|value| codec::decode(&value)).transpose()
    }

    /// Returns the ID of the last purged entry.
    pub(crate) fn purged(&self) -> io::Result<Option<GroupLogId>> {
        self.register("purged")
    }

    /// Advances the stored vote to another replica's, so that earlier leaders are rejected.
    pub(crate) async fn raise_vote(&mut self, to: GroupVote) -> io::Result<()> {
        let stored: Option<GroupVote> = self.register("vote")?;
        if stored.is_none_or(|stored| stored.leader_id < to.leader_id) {
            self.save_vote(&to).await?;
        }
        Ok(())
    }

    /// Returns the size of the stored entries.
    pub(crate) fn stored_bytes(&self) -> u64 {
        self.wal.stream_bytes(self.stream).unwrap_or(0)
    }

    /// Returns the indexes of the stored entries.
    fn stored_range(&self) -> Range<u64> {
        let bounds = self.wal.bounds(self.stream);
        bounds.map_or(0..0, |bounds| bounds.first.0..bounds.next.0)
    }

    /// Returns the indexes of the stored entries, unless a failed write has dropped some.
    fn readable_range(&self) -> io::Result<Range<u64>> {
        let cache = lock(&self.cache);
        let stored = self.stored_range();

        // I7: the followers may have committed them, and openraft would count them as applied.
        let newest = cache.entries.back();
        if newest.is_some_and(|entry| entry.log_id.index >= stored.end) {
            return Err(io::Error::other("a write to the Raft log has failed"));
        }
        Ok(stored)
    }

    async fn enqueue(&self, build: impl Fn() -> io::Result<Batch>) -> io::Result<AppendTicket> {
        loop {
            match self.wal.append(build()?) {
                Err(AppendError::Busy) => self.wal.wait_for_capacity().await,
                appended => return appended.map_err(io::Error::other),
            }
        }
    }

    /// Writes a small batch durably. It may use the space reserved for a full disk (I8).
    async fn write_reserved(&self, fill: impl Fn(&mut Batch)) -> io::Result<()> {
        let ticket = self.enqueue(|| {
            let mut batch = Batch::new();
            fill(&mut batch);
            batch.reserved();
            Ok(batch)
        });
        self.writer.wait_for(ticket.await?).await
    }

    /// Appends entries, which are readable on return and durable once the ticket completes.
    pub(crate) async fn append_entries(
        &self,
        entries: Vec<GroupEntry>,
    ) -> io::Result<AppendTicket> {
        let max_bytes = self.wal.batch_bytes_max();
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for entry in entries {
            let size = codec::encoded_len(&entry)? + RECORD_OVERHEAD_BYTES;
            if !batch.is_empty() && bytes + size > max_bytes {
                // Only a small disk has segments that are too small for a whole request.
                let ticket = self.append_batch(std::mem::take(&mut batch), bytes).await?;
                self.writer.wait_for(ticket).await?;
                bytes = 0;
            }
            bytes += size;
            batch.push(entry);
        }
        self.append_batch(batch, bytes).await
    }

    async fn append_batch(
        &self,
        entries: Vec<GroupEntry>,
        bytes: usize,
    ) -> io::Result<AppendTicket> {
        let first = entries.first().map(|entry| entry.log_id.index);
        let first = first.unwrap_or_else(|| self.stored_range().end);
        let is_large = |entry: &GroupEntry| entry_bytes(entry) >= codec::SHARED_BYTES_MIN;
        let is_shared = entries.iter().any(is_large);
        let ticket = self.enqueue(|| {
            let copied_bytes = if is_shared { 0 } else { bytes };
            let mut batch = self.writer.entries_from(first, copied_bytes)?;
            for entry in &entries {
                if is_shared {
                    batch.append_parts(
                        self.stream,
                        codec::encode_parts(entry, codec::SHARED_BYTES_MIN)?,
                    );
                } else {
                    // Encoding cannot fail, because measuring the entry did not.
                    batch.append_with(self.stream, |out| drop(codec::encode_into(entry, out)));
                }
            }
            Ok(batch)
        });
        let ticket = ticket.await?;

        let mut cache = lock(&self.cache);
        for entry in entries {
            lock(&self.history).append(entry.log_id);
            cache.push(entry);
        }
        self.appended.send_replace(());
        Ok(ticket)
    }

    /// Reads the stored entries in a range: at least one, and more until they exceed `max_bytes`.
    async fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<GroupEntry>> {
        let stored = self.readable_range()?;
        let range = range.start.max(stored.start)..range.end.min(stored.end);
        if range.is_empty() {
            return Ok(Vec::new());
        }
        if let Some(entries) = lock(&self.cache).read(&range, max_bytes) {
            return Ok(entries);
        }
        let log = self.clone();
        blocking(move || log.read_from_disk(&range, max_bytes)).await
    }

    fn read_from_disk(&self, range: &Range<u64>, max_bytes: usize) -> io::Result<Vec<GroupEntry>> {
        let (mut entries, mut bytes, mut next) = (Vec::new(), 0, range.start);
        while next < range.end && bytes < max_bytes {
            let limit = LogReadLimit {
                records: (range.end - next) as usize,
                bytes: MAX_REPLICATION_BYTES,
            };
            let visibility = ReadVisibility::Appended;
            let records = match self.wal.read(self.stream, Seq(next), limit, visibility) {
                // Purged in the meantime, so the range now starts later.
                Err(LogReadError::Trimmed { first }) if first.0 > next => {
                    (entries, bytes, next) = (Vec::new(), 0, first.0);
                    continue;
                }
                records => records.map_err(io::Error::other)?,
            };
            if records.is_empty() {
                break;
            }
            for record in records {
                entries.push(codec::decode_shared(&record.payload)?);
                bytes += record.payload.len();
                next += 1;
            }
        }
        Ok(entries)
    }

    /// Returns the ID of a stored entry.
    pub(crate) async fn log_id(&self, index: u64) -> io::Result<Option<GroupLogId>> {
        let entry = self.read(index..index + 1, 1).await?.pop();
        Ok(entry.map(|entry| entry.log_id))
    }

    /// Returns the ID of the last entry, even if it has been purged.
    pub(crate) async fn last_log_id(&self) -> io::Result<Option<GroupLogId>> {
        let end = self.stored_range().end;
        match self.log_id(end.saturating_sub(1)).await? {
            None => self.purged(),
            last => Ok(last),
        }
    }

    /// Deletes the entries from an index on.
    pub(crate) async fn truncate_from(&self, index: u64) -> io::Result<()> {
        *lock(&self.cache) = EntryCache::default();
        lock(&self.history).truncate(index);
        self.write_reserved(|batch| batch.rewind(self.stream, Seq(index)))
            .await
    }
}

impl RaftLogReader<GroupTypes> for GroupRaftLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<GroupEntry>> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.read(start..end, usize::MAX).await
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<GroupEntry>> {
        self.read(start..end, MAX_REPLICATION_BYTES).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<GroupVote>> {
        let vote: Option<GroupVote> = self.register("vote")?;
        // The term and candidate are unchanged, so it still votes for no one else in that term.
        Ok(vote.map(|vote| GroupVote {
            committed: vote.committed && !self.hides_leader,
            ..vote
        }))
    }
}

impl RaftLogStorage<GroupTypes> for GroupRaftLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<GroupTypes>> {
        Ok(LogState {
            last_log_id: self.last_log_id().await?,
            last_purged_log_id: self.purged()?,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &GroupVote) -> io::Result<()> {
        lock(&self.history).set_vote(*vote);
        let name = self.register_name("vote");
        let value = codec::encode(vote)?;
        self.write_reserved(|batch| batch.set(&name, &value)).await
    }

    /// Not stored: a restarted replica learns it from the leader.
    async fn save_committed(&mut self, id: Option<GroupLogId>) -> io::Result<()> {
        lock(&self.history).commit(id);
        self.committed.store(next_index(id), Ordering::Relaxed);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<GroupTypes>) -> io::Result<()>
    where
        I: IntoIterator<Item = GroupEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let ticket = self.append_entries(entries.into_iter().collect()).await?;
        self.writer.report(ticket, callback);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<GroupLogId>) -> io::Result<()> {
        self.truncate_from(next_index(last)).await
    }

    /// openraft purges only what a checkpoint contains.
    async fn purge(&mut self, id: GroupLogId) -> io::Result<()> {
        let purged = codec::encode(&id)?;
        lock(&self.history).purge(id);
        let history = codec::encode(lock(&self.history).committed())?;
        let purge = self.write_reserved(|batch| {
            batch.set(&self.register_name(rollback::HISTORY), &history);
            batch.trim(self.stream, Seq(id.index + 1));
            batch.set(&self.register_name("purged"), &purged);
        });
        purge.await?;

        let mut cache = lock(&self.cache);
        let is_purged = |entry: &GroupEntry| entry.log_id.index <= id.index;
        while cache.entries.front().is_some_and(is_purged) {
            cache.pop_oldest();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
