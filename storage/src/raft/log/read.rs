//! Reads log entries: recent ones from memory, older ones from the segments.

use std::{
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
    sync::Arc,
};

use hermod_wal::{LogReadError, LogReadLimit, ReadVisibility, Seq};
use openraft::{OptionalSend, RaftLogReader};

use super::{RaftLogState, RaftLogStore, SharedRaftLog};
use crate::raft::{
    codec,
    type_config::{Group, RaftLogEntry, RaftVote},
};

/// Maximum bytes of entries sent to a follower at once, unless a single entry is larger.
const REPLICATION_BYTES_MAX: usize = 1 << 20;

impl RaftLogReader<Group> for RaftLogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<RaftLogEntry>> {
        let start = match range.start_bound() {
            Bound::Included(&start) => start,
            Bound::Excluded(&start) => start + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(&end) => end.saturating_add(1),
            Bound::Excluded(&end) => end,
            Bound::Unbounded => u64::MAX,
        };
        self.entries(start, end, usize::MAX).await
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<RaftLogEntry>> {
        self.entries(start, end, REPLICATION_BYTES_MAX).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<RaftVote>> {
        let inner = self.shared.inner();
        // The term and candidate stay as they are on disk, so the node still votes for no one else
        // in this term.
        Ok(inner.vote.map(|vote| RaftVote {
            committed: vote.committed && !inner.start_as_follower,
            ..vote
        }))
    }
}

impl RaftLogStore {
    /// Reads the existing entries in a range: at least one, and more while they fit in `bytes`.
    pub(super) async fn entries(
        &self,
        start: u64,
        end: u64,
        bytes: usize,
    ) -> io::Result<Vec<RaftLogEntry>> {
        loop {
            let (start, end) = {
                let inner = self.shared.inner();
                let (first, next) = inner.range();
                // An empty log may start at a later index.
                let first = first.max(self.shared.first_index());
                let (start, end) = (start.max(first), end.min(next));
                if start >= end {
                    return Ok(Vec::new());
                }
                if let Some(entries) = read_from_tail(&inner, start, end, bytes) {
                    return Ok(entries);
                }
                (start, end)
            };
            let shared = Arc::clone(&self.shared);
            let read =
                tokio::task::spawn_blocking(move || read_from_segments(&shared, start, end, bytes));
            match read.await? {
                // Purged in the meantime, so the range now starts later.
                Err(EntryReadError::Read(LogReadError::Trimmed { first })) if first.0 > start => {}
                Err(error) => return Err(io::Error::other(error)),
                Ok(entries) if entries.len() as u64 == end - start => return Ok(entries),
                Ok(entries) => {
                    // I7: openraft would count the entries that a write has lost as applied.
                    self.shared.writer.settled().await;
                    self.shared.writer.ensure_intact()?;
                    return Ok(entries);
                }
            }
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum EntryReadError {
    #[error(transparent)]
    Read(#[from] LogReadError),
    #[error(transparent)]
    Codec(#[from] codec::RaftCodecError),
}

fn read_from_tail(
    inner: &RaftLogState,
    start: u64,
    end: u64,
    bytes: usize,
) -> Option<Vec<RaftLogEntry>> {
    let first = inner.tail.front()?.0.log_id.index;
    let skip = start.checked_sub(first)? as usize;
    let mut remaining = bytes;
    let mut entries = Vec::new();
    for (entry, bytes) in inner.tail.iter().skip(skip).take((end - start) as usize) {
        if *bytes > remaining && !entries.is_empty() {
            break;
        }
        remaining = remaining.saturating_sub(*bytes);
        entries.push(entry.clone());
    }
    Some(entries)
}

fn read_from_segments(
    shared: &SharedRaftLog,
    start: u64,
    end: u64,
    bytes: usize,
) -> Result<Vec<RaftLogEntry>, EntryReadError> {
    let (mut index, mut remaining) = (start, bytes);
    let mut entries = Vec::new();
    while index < end && (remaining > 0 || entries.is_empty()) {
        let limit = LogReadLimit {
            records: (end - index) as usize,
            bytes: remaining.min(4 << 20),
        };
        let records =
            shared
                .wal
                .read(shared.stream, Seq(index), limit, ReadVisibility::Appended)?;
        if records.is_empty() {
            // A deposed leader's replication task can still be reading when its log is truncated.
            break;
        }
        for record in records {
            remaining = remaining.saturating_sub(record.payload.len());
            entries.push(codec::decode(&record.payload)?);
            index += 1;
        }
    }
    Ok(entries)
}
