//! Fetches segments from a remote buffer on demand, on a dedicated thread.

use std::{
    io,
    sync::{
        Arc,
        mpsc::{SyncSender, sync_channel},
    },
    time::Duration,
};

use hermod_sdk::{ConnectorError, ErrorPolicy, RemoteLogReader, Text};
use hermod_wal::disk::SegmentReplicaOp;
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::mpsc,
};
use tokio_util::sync::CancellationToken;

use super::{entry::RemoteBufferEntry, segment_index::RemoteSegmentIndex};
use crate::primitives::backoff::Backoff;

/// Number of entries per read, and the capacity of the reply queue (I9).
const ENTRIES_PER_READ: usize = 32;

/// Retry backoff while the remote buffer is unreachable.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

/// A request for a segment.
struct SegmentFetchRequest {
    segment: u64,
    /// Receives the segment's entries, followed by `None`.
    reply: SyncSender<Result<Option<RemoteBufferEntry>, String>>,
}

/// Handle to the thread that fetches segments from the remote buffer.
#[derive(Debug)]
pub(super) struct SegmentFetcher(mpsc::UnboundedSender<SegmentFetchRequest>);

impl SegmentFetcher {
    /// Starts the fetcher thread, which runs until the token is canceled.
    pub(super) fn start(
        reader: Box<dyn RemoteLogReader>,
        index: Arc<RemoteSegmentIndex>,
        workflow: Text,
        cancel: CancellationToken,
    ) -> io::Result<Self> {
        let (sender, requests) = mpsc::unbounded_channel();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let worker = SegmentFetchWorker {
            reader,
            index,
            workflow,
        };
        let run = move || {
            runtime.block_on(async {
                tokio::select! {
                    () = worker.run(requests) => {}
                    () = cancel.cancelled() => {}
                }
            });
        };
        std::thread::Builder::new()
            .name("hermod-shelves".to_owned())
            .spawn(run)?;
        Ok(Self(sender))
    }

    /// Passes the segment's entries to the callback until it returns `false`.
    pub(super) fn load(
        &self,
        segment: u64,
        visit: &mut dyn FnMut(SegmentReplicaOp<'_>) -> io::Result<bool>,
    ) -> io::Result<()> {
        let stopped = || io::Error::other("the remote buffer fetcher has stopped");
        let (reply, entries) = sync_channel(ENTRIES_PER_READ);
        self.0
            .send(SegmentFetchRequest { segment, reply })
            .map_err(|_| stopped())?;
        let mut load = || {
            while let Some(entry) = entries
                .recv()
                .map_err(|_| stopped())?
                .map_err(io::Error::other)?
            {
                let wants_more = match entry {
                    RemoteBufferEntry::Begin { capacity, .. } => {
                        visit(SegmentReplicaOp::Begin(capacity))?
                    }
                    RemoteBufferEntry::Write { offset, bytes, .. } => {
                        visit(SegmentReplicaOp::Write(offset, &bytes))?
                    }
                };
                if !wants_more {
                    break;
                }
            }
            Ok(())
        };
        let flavor = Handle::try_current().map(|runtime| runtime.runtime_flavor());
        if matches!(flavor, Ok(RuntimeFlavor::MultiThread)) {
            // Let other tasks run while this thread blocks.
            return tokio::task::block_in_place(load);
        }
        load()
    }
}

struct SegmentFetchWorker {
    reader: Box<dyn RemoteLogReader>,
    index: Arc<RemoteSegmentIndex>,
    workflow: Text,
}

impl SegmentFetchWorker {
    async fn run(mut self, mut requests: mpsc::UnboundedReceiver<SegmentFetchRequest>) {
        while let Some(request) = requests.recv().await {
            if let Err(error) = self.serve(&request).await {
                // The requester may no longer be waiting.
                drop(request.reply.send(Err(error.report())));
            }
        }
    }

    /// Streams a segment to the requester, retrying through outages.
    async fn serve(&mut self, request: &SegmentFetchRequest) -> Result<(), ConnectorError> {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        let (mut resume_at, mut has_warned) = (0, false);
        while let Err(error) = self.send_remaining(request, &mut resume_at).await {
            if error.kind().policy() != ErrorPolicy::Pause {
                return Err(error);
            }
            if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(
                    workflow = %self.workflow, error = error.report(),
                    "the remote buffer is unreachable; its backlog will be delivered once it recovers"
                );
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
        Ok(())
    }

    /// Streams the entries that have not been sent yet.
    async fn send_remaining(
        &mut self,
        request: &SegmentFetchRequest,
        resume_at: &mut u64,
    ) -> Result<(), ConnectorError> {
        let range = self.index.find(&mut *self.reader, request.segment).await?;
        let mut next = range.start.max(*resume_at);
        while next < range.end {
            let entries = self.reader.read(next..range.end, ENTRIES_PER_READ).await?;
            if entries.is_empty() {
                break;
            }
            for (number, entry) in entries {
                let entry = RemoteBufferEntry::read(&entry)?;
                if entry.segment() > request.segment {
                    self.index.record(entry.segment(), number);
                    next = range.end;
                    break;
                }
                next = number + 1;
                let is_requested = entry.segment() == request.segment;
                if is_requested && request.reply.send(Ok(Some(entry))).is_err() {
                    return Ok(());
                }
                *resume_at = next;
            }
        }
        drop(request.reply.send(Ok(None)));
        Ok(())
    }
}
