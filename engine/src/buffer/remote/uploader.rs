//! Uploads segment writes to the remote buffer in order. Runs on a dedicated thread, so that the
//! client keeps making progress whichever thread blocks on it.

use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, ErrorPolicy, RemoteLog, RemoteLogDurability, RemoteLogName, RemoteLogReader,
    SinkFactory,
};
use hermod_wal::disk::{SegmentReplica, SegmentReplicaOp};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::{
    entry::{HEADER_BYTES, RemoteBufferEntry},
    fetcher::SegmentFetcher,
    restore::{RestoredRemoteBuffer, restore},
    segment_index::RemoteSegmentIndex,
};
use crate::primitives::backoff::Backoff;

/// Bytes to upload per append.
const UPLOAD_BATCH_BYTES: usize = 4 << 20;

/// Retry backoff while the remote buffer is unreachable.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);

enum UploadCommand {
    Begin(u64, Bytes),
    Write(Bytes),
    /// Trims all segments before this one.
    Trim(u64),
}

/// Progress of the submitted commands.
#[derive(Debug, Default)]
struct UploadState {
    submitted: u64,
    completed: u64,
    /// Why the uploader has stopped.
    failure: Option<String>,
    /// Offset after the last non-zero byte of each segment.
    filled: BTreeMap<u64, u64>,
}

#[derive(Debug, Default)]
struct UploaderShared {
    state: Mutex<UploadState>,
    changed: Condvar,
    cancel: CancellationToken,
}

impl UploaderShared {
    fn state(&self) -> MutexGuard<'_, UploadState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail(&self, reason: &str) {
        self.state()
            .failure
            .get_or_insert_with(|| reason.to_owned());
        self.cancel.cancel();
        self.changed.notify_all();
    }
}

/// Handle to the thread that uploads to the remote buffer.
#[derive(Debug)]
pub(super) struct SegmentUploader {
    commands: mpsc::UnboundedSender<UploadCommand>,
    shared: Arc<UploaderShared>,
    entry_bytes_max: usize,
    /// Fetches segments that are not cached locally. If `None`, all segments are local.
    fetcher: Option<SegmentFetcher>,
}

/// Result of taking over the remote buffer.
struct OpenedRemoteBuffer {
    pub(super) guarantees: RemoteLogDurability,
    /// Segments that exist only in the remote buffer.
    pub(super) remote_only: Range<u64>,
    entry_bytes_max: usize,
    fetcher: Option<SegmentFetcher>,
}

impl SegmentUploader {
    /// Takes over the remote buffer and restores the local files from it.
    pub(super) async fn start(
        factory: Arc<dyn SinkFactory>,
        name: RemoteLogName,
        dir: PathBuf,
    ) -> Result<(Self, RemoteLogDurability, Range<u64>), String> {
        let (commands, commands_rx) = mpsc::unbounded_channel();
        let shared = Arc::new(UploaderShared::default());
        let (opened_tx, opened) = oneshot::channel();
        let worker_shared = shared.clone();
        let run = move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            match runtime {
                Ok(runtime) => {
                    let work =
                        run_uploader(factory, name, &dir, commands_rx, &worker_shared, opened_tx);
                    // I13: log writers block on this thread, so they must be notified if it dies.
                    if let Err(panic) = crate::primitives::panics::catch(|| runtime.block_on(work))
                    {
                        worker_shared.fail(&format!("the remote buffer client {panic}"));
                    }
                }
                Err(error) => drop(opened_tx.send(Err(error.to_string()))),
            }
            // Wake anyone waiting for commands that will never complete.
            worker_shared.fail("the remote buffer uploader has stopped");
        };
        std::thread::Builder::new()
            .name("hermod-journal".to_owned())
            .spawn(run)
            .map_err(|error| error.to_string())?;
        let opened = opened.await;
        let opened = opened.map_err(|_| "the remote buffer uploader has stopped".to_owned())??;
        let uploader = Self {
            commands,
            shared,
            entry_bytes_max: opened.entry_bytes_max,
            fetcher: opened.fetcher,
        };
        Ok((uploader, opened.guarantees, opened.remote_only))
    }

    /// Returns whether segments can be fetched on demand.
    pub(super) fn can_fetch(&self) -> bool {
        self.fetcher.is_some()
    }

    /// Stops uploading and fails all waiters with `reason`.
    pub(super) fn abort(&self, reason: &str) {
        self.shared.fail(reason);
    }

    fn submit(&self, command: UploadCommand) {
        // Send under the lock, so that commands are counted in upload order.
        let mut state = self.shared.state();
        // I7: if the uploader has stopped, waiters see its failure.
        drop(self.commands.send(command));
        state.submitted += 1;
    }
}

impl SegmentReplica for SegmentUploader {
    fn begin(&self, segment: u64, capacity: u64) {
        let mut state = self.shared.state();
        state.filled.insert(segment, 0);
        while state.filled.len() > 2 {
            state.filled.pop_first();
        }
        drop(state);
        self.submit(UploadCommand::Begin(
            segment,
            RemoteBufferEntry::Begin { segment, capacity }.encode(),
        ));
    }

    fn write(&self, segment: u64, offset: u64, bytes: &[u8]) {
        let end = bytes
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |index| index + 1);
        let filled = {
            let mut state = self.shared.state();
            let filled = state.filled.entry(segment).or_insert(u64::MAX);
            let previous = *filled;
            *filled = previous.max(offset + end as u64);
            previous
        };
        // Skip trailing zeros, unless they overwrite earlier data.
        let bytes = if filled <= offset + end as u64 {
            &bytes[..end]
        } else {
            bytes
        };
        let chunk_bytes = self.entry_bytes_max - HEADER_BYTES;
        for (chunk, offset) in bytes
            .chunks(chunk_bytes)
            .zip((offset..).step_by(chunk_bytes))
        {
            let write = RemoteBufferEntry::Write {
                segment,
                offset,
                bytes: Bytes::copy_from_slice(chunk),
            };
            self.submit(UploadCommand::Write(write.encode()));
        }
    }

    fn forget(&self, before: u64) {
        self.submit(UploadCommand::Trim(before));
    }

    fn load(
        &self,
        segment: u64,
        visit: &mut dyn FnMut(SegmentReplicaOp<'_>) -> io::Result<bool>,
    ) -> io::Result<()> {
        match &self.fetcher {
            Some(fetcher) => fetcher.load(segment, visit),
            None => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    fn settle(&self) -> io::Result<()> {
        let mut state = self.shared.state();
        let target = state.submitted;
        loop {
            if state.completed >= target {
                return Ok(());
            }
            if let Some(failure) = &state.failure {
                return Err(io::Error::other(failure.clone()));
            }
            let changed = self.shared.changed.wait(state);
            state = changed.unwrap_or_else(PoisonError::into_inner);
        }
    }
}

async fn run_uploader(
    factory: Arc<dyn SinkFactory>,
    name: RemoteLogName,
    dir: &Path,
    mut commands: mpsc::UnboundedReceiver<UploadCommand>,
    shared: &UploaderShared,
    opened_tx: oneshot::Sender<Result<OpenedRemoteBuffer, String>>,
) {
    let opening = restore(&*factory, &name, dir);
    let restored = tokio::select! {
        restored = opening => restored,
        () = shared.cancel.cancelled() => return,
    };
    let RestoredRemoteBuffer {
        mut remote_log,
        index,
        remote_only,
    } = match restored {
        Ok(restored) => restored,
        Err(reason) => return drop(opened_tx.send(Err(reason))),
    };
    let (index, cancel) = (Arc::new(index), shared.cancel.clone());
    let fetcher = remote_log.reader().map(|reader| {
        let workflow = name.workflow.clone();
        SegmentFetcher::start(reader, Arc::clone(&index), workflow, cancel)
    });
    let fetcher = match fetcher.transpose() {
        Ok(fetcher) => fetcher,
        Err(error) => return drop(opened_tx.send(Err(error.to_string()))),
    };
    let opened = OpenedRemoteBuffer {
        guarantees: remote_log.promise(),
        remote_only,
        entry_bytes_max: remote_log.entry_bytes_max(),
        fetcher,
    };
    if opened_tx.send(Ok(opened)).is_err() {
        return;
    }
    let mut upload = UploadLoop {
        reader: remote_log.reader(),
        remote_log: &mut *remote_log,
        index,
        workflow: &name.workflow,
        is_unreachable: false,
    };
    let uploading = upload.run(&mut commands, shared);
    let result = tokio::select! {
        result = uploading => result,
        () = shared.cancel.cancelled() => return,
    };
    if let Err(error) = result {
        tracing::error!(workflow = %name.workflow, error = error.report(), "the remote buffer no longer accepts writes");
        shared.fail(&error.report());
    }
}

/// Applies commands to the remote buffer, retrying through outages.
struct UploadLoop<'a> {
    remote_log: &'a mut dyn RemoteLog,
    /// Locates segments whose start is not in the index.
    reader: Option<Box<dyn RemoteLogReader>>,
    index: Arc<RemoteSegmentIndex>,
    workflow: &'a str,
    is_unreachable: bool,
}

impl UploadLoop<'_> {
    async fn run(
        &mut self,
        commands: &mut mpsc::UnboundedReceiver<UploadCommand>,
        shared: &UploaderShared,
    ) -> Result<(), ConnectorError> {
        while let Some(first) = commands.recv().await {
            let (mut count, mut entries, mut bytes) = (0, Vec::new(), 0);
            let mut next = Some(first);
            while let Some(command) = next {
                count += 1;
                match command {
                    UploadCommand::Write(entry) => {
                        bytes += entry.len();
                        entries.push(entry);
                    }
                    UploadCommand::Begin(segment, entry) => {
                        self.append(&mut entries).await?;
                        let start = self.end().await?;
                        self.index.record(segment, start);
                        entries.push(entry);
                    }
                    UploadCommand::Trim(before) => {
                        self.append(&mut entries).await?;
                        self.trim(before).await?;
                    }
                }
                next = if bytes < UPLOAD_BATCH_BYTES {
                    commands.try_recv().ok()
                } else {
                    None
                };
            }
            self.append(&mut entries).await?;
            // I1: the mirrored log treats a write as durable only after this confirmation.
            shared.state().completed += count;
            shared.changed.notify_all();
        }
        Ok(())
    }

    async fn append(&mut self, entries: &mut Vec<Bytes>) -> Result<(), ConnectorError> {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        while !entries.is_empty() {
            match self.remote_log.append(entries).await {
                Ok(()) => {
                    self.mark_reachable();
                    entries.clear();
                }
                Err(error) => self.back_off(error, &mut backoff).await?,
            }
        }
        Ok(())
    }

    async fn end(&mut self) -> Result<u64, ConnectorError> {
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        loop {
            match self.remote_log.end().await {
                Ok(end) => return Ok(end),
                Err(error) => self.back_off(error, &mut backoff).await?,
            }
        }
    }

    async fn trim(&mut self, before: u64) -> Result<(), ConnectorError> {
        self.index.remove_before(before);
        let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
        loop {
            match self.try_trim(before).await {
                Ok(()) => return Ok(()),
                Err(error) => self.back_off(error, &mut backoff).await?,
            }
        }
    }

    async fn try_trim(&mut self, before: u64) -> Result<(), ConnectorError> {
        let Some((segment, mut start)) = self.index.first_from(before) else {
            return Ok(());
        };
        if let Some(reader) = self.reader.as_deref_mut().filter(|_| segment > before) {
            start = self.index.find(reader, before).await?.start;
        }
        self.remote_log.forget(start).await
    }

    fn mark_reachable(&mut self) {
        if std::mem::take(&mut self.is_unreachable) {
            tracing::info!(workflow = %self.workflow, "the remote buffer is reachable again");
        }
    }

    /// Backs off if the error is transient, and returns it otherwise.
    async fn back_off(
        &mut self,
        error: ConnectorError,
        backoff: &mut Backoff,
    ) -> Result<(), ConnectorError> {
        if error.kind().policy() != ErrorPolicy::Pause {
            return Err(error);
        }
        if !std::mem::replace(&mut self.is_unreachable, true) {
            tracing::warn!(
                workflow = %self.workflow, error = error.report(),
                "the remote buffer is unreachable; ingest is paused until it recovers"
            );
        }
        tokio::time::sleep(backoff.next_delay()).await;
        Ok(())
    }
}
