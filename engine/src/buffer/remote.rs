//! A log whose segments are stored in an external system, for remote buffers.
//!
//! A workflow with a remote buffer has its own write-ahead log on a
//! [`MirroredDisk`](hermod_wal::disk::MirroredDisk). Every write goes to a
//! [`Journal`](hermod_sdk::Journal) and is durable once the remote buffer confirms it. This log
//! holds messages, positions, cursors and dead letters. Local files are only a read cache: the next
//! owner, on any node, starts from the remote buffer's contents. Only part of a long backlog is
//! cached; the rest is fetched on demand.

mod entry;
mod fetcher;
pub(crate) mod record;
mod restore;
mod segment_index;
mod uploader;

use std::{path::PathBuf, sync::Arc, time::Duration};

use hermod_sdk::{RemoteLogDurability, RemoteLogName, SinkFactory};
use hermod_wal::{Log, LogOptions, disk::MirroredDisk};

use crate::storage::{
    keys,
    log::{DataLog, LogError},
};
use uploader::SegmentUploader;

/// Segment size, which is also the unit in which the remote buffer is trimmed.
const SEGMENT_BYTES: u32 = 16 << 20;
/// Local disk space for the backlog: enough for a dozen sinks reading at different offsets.
const BACKLOG_BYTES: u64 = 256 << 20;
/// Space reserved for dead letters when the local disk is full.
const RESERVE_BYTES: u64 = 4 << 20;

/// How long to wait for pending writes when closing.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The log of a workflow with a remote buffer.
#[derive(Clone)]
pub(crate) struct RemoteBufferLog {
    pub(crate) log: DataLog,
    pub(crate) guarantees: RemoteLogDurability,
    uploader: Arc<SegmentUploader>,
    dir: PathBuf,
}

impl RemoteBufferLog {
    /// Takes ownership of the remote buffer, restores the log from it, and opens the log.
    ///
    /// # Errors
    /// Returns a user-facing description of the failure.
    pub(crate) async fn open(
        factory: Arc<dyn SinkFactory>,
        name: RemoteLogName,
        node_log: &LogOptions,
        base_dir: PathBuf,
    ) -> Result<Self, String> {
        // Use a fresh directory, because an earlier instance may still be shutting down.
        drop(std::fs::remove_dir_all(&base_dir));
        let dir = base_dir.join(uuid::Uuid::new_v4().simple().to_string());
        let (uploader, guarantees, remote_only) =
            SegmentUploader::start(factory, name, dir.clone()).await?;
        let uploader = Arc::new(uploader);
        let options = LogOptions {
            segment_bytes: SEGMENT_BYTES,
            reserve_bytes: RESERVE_BYTES,
            ..node_log.for_sibling(&dir)
        };
        let disk = Arc::new(if uploader.can_fetch() {
            MirroredDisk::partial(uploader.clone(), BACKLOG_BYTES, remote_only)
        } else {
            MirroredDisk::new(uploader.clone())
        });
        let result = tokio::task::spawn_blocking(move || Log::open_on(options, disk)).await;
        let result = result.map_err(|error| error.to_string())?;
        let log = result.map_err(|error| error.to_string())?;
        Ok(Self {
            log: DataLog::new(log),
            guarantees,
            uploader,
            dir,
        })
    }

    /// Moves source positions from the node's log. They are copied only if the remote buffer has
    /// none yet.
    pub(crate) async fn adopt_positions(
        &self,
        node_log: &DataLog,
        workflow: &str,
    ) -> Result<(), LogError> {
        let prefix = keys::positions(workflow);
        let positions = node_log.log().registers(&prefix);
        if positions.is_empty() {
            return Ok(());
        }
        if self.log.log().registers(&prefix).is_empty() {
            let copy = self.log.write(|batch| {
                for (name, value) in &positions {
                    batch.set(name, value);
                }
            });
            copy.await?;
        }
        let removal = node_log.write_reserved(|batch| {
            for (name, _) in &positions {
                batch.unset(name);
            }
        });
        removal.await
    }

    /// Flushes pending writes, releases the remote buffer, and removes the local files.
    pub(crate) async fn close(self) {
        let log = self.log.log().clone();
        let close_task = tokio::task::spawn_blocking(move || log.close());
        let uploader = self.uploader.clone();
        let result = tokio::select! {
            result = close_task => result.ok(),
            // Unblock writers that are waiting for an unreachable remote buffer.
            () = async {
                tokio::time::sleep(CLOSE_TIMEOUT).await;
                uploader.abort("the workflow has stopped");
                std::future::pending::<()>().await;
            } => None,
        };
        if let Some(Err(error)) = result {
            tracing::warn!(dir = %self.dir.display(), %error, "some writes did not reach the remote buffer; they were not acknowledged to the source or sender");
        }
        self.uploader.abort("the log is closed");
        let dir = self.dir;
        let removal = tokio::task::spawn_blocking(move || std::fs::remove_dir_all(dir)).await;
        if let Ok(Err(error)) = removal {
            tracing::debug!(%error, "cannot remove the remote buffer's local files; they remain until it is opened again");
        }
    }
}
