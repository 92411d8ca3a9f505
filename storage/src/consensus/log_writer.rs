//! Writes a Raft log to a stream, without waiting for one append before it starts the next.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use hermod_wal::{AppendError, AppendTicket, Batch, Log, Seq, StreamId};
use openraft::{RaftTypeConfig, storage::IOFlushed};
use tokio_util::task::TaskTracker;

use crate::election::SyncTimes;

/// Writes for one Raft core. Once an append has failed, every later write fails too (I7): an entry
/// would leave a hole, and openraft takes a durable vote to mean that the entries before it are.
#[derive(Clone, Debug)]
pub struct RaftLogWriter {
    wal: Log,
    stream: StreamId,
    sync_times: Arc<SyncTimes>,
    unfinished: TaskTracker,
    failure: Arc<OnceLock<AppendError>>,
}

impl RaftLogWriter {
    /// Creates a writer for a stream whose sequence numbers are the entries' indexes.
    pub fn new(wal: Log, stream: StreamId) -> Self {
        let unfinished = TaskTracker::new();
        unfinished.close();
        Self {
            wal,
            stream,
            sync_times: Arc::default(),
            unfinished,
            failure: Arc::default(),
        }
    }

    /// Returns how long the writes take.
    pub fn sync_times(&self) -> &SyncTimes {
        &self.sync_times
    }

    /// Starts a batch whose first entry has this index.
    pub fn entries_from(&self, first: u64, bytes: usize) -> io::Result<Batch> {
        let is_settled = self.unfinished.is_empty();
        self.ensure_intact()?;

        let mut batch = Batch::with_capacity(bytes);
        let next = self.wal.bounds(self.stream).map(|bounds| bounds.next);
        if is_settled && next != Some(Seq(first)) {
            // Only an empty stream may start at another index; the log rejects a hole.
            batch.start_at(self.stream, Seq(first));
        } else {
            batch.require_next(self.stream, Seq(first));
        }
        Ok(batch)
    }

    /// Reports entries to openraft once they are durable (I1).
    pub fn report<C: RaftTypeConfig>(&self, ticket: AppendTicket, callback: IOFlushed<C>) {
        let sync = SyncTimes::start(Arc::clone(&self.sync_times));
        let unfinished = self.unfinished.token();
        let failure = Arc::clone(&self.failure);
        ticket.on_durable(move |outcome| {
            if let Err(error) = outcome {
                failure.get_or_init(|| error);
            }
            drop((sync, unfinished));
            callback.io_completed(outcome.map(drop).map_err(io::Error::other));
        });
    }

    /// Waits until a batch is durable, along with all entries before it.
    pub async fn wait_for(&self, ticket: AppendTicket) -> io::Result<()> {
        let _sync = SyncTimes::start(self.sync_times());
        ticket.await.map_err(io::Error::other)?;
        self.ensure_intact()
    }

    /// Waits until each append is durable or has failed.
    pub async fn settled(&self) {
        self.unfinished.wait().await;
    }

    /// Fails if an append has.
    pub(crate) fn ensure_intact(&self) -> io::Result<()> {
        let failure = self.failure.get();
        failure.map_or(Ok(()), |error| Err(io::Error::other(*error)))
    }
}
