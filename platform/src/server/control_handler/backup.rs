//! Pins the node's files while `hermod backup` copies them. None of this needs a quorum.

use std::{sync::Arc, time::Duration};

use hermod_api::ErrorCode;
use hermod_host::admin::control::{HeldFile, HeldLog, HeldRaftLog};
use hermod_host::{
    admin::audit_log::{AuditObject, LocalAuditLog},
    error::CommandError,
};
use hermod_storage::internal::AuditKind;
use hermod_wal::LogSnapshot;
use serde_json::{Value, json};
use tokio::{
    sync::{Mutex, Notify},
    time::{sleep, timeout},
};

use super::{PlatformControlHandler, holds::CopyHolds};
use crate::{base::error::store_failure, cluster_buffer::backup::HeldReplicas};

/// Maximum time for which log files are pinned for a backup, since they use disk space.
const HOLD_TIMEOUT: Duration = Duration::from_hours(2);

/// Maximum time for copying one segment of a replica. A held replica keeps everything that is
/// written to it, so an interrupted backup must release it soon (I9).
const STALL_TIMEOUT: Duration = Duration::from_mins(2);

/// The files that one backup has pinned.
pub(super) struct BackupHold {
    _log: LogSnapshot,
    replicas: Mutex<ReplicaHold>,
    progress: Notify,
}

enum ReplicaHold {
    /// The segments are being copied.
    Segments(HeldReplicas),
    /// Only the Raft log is left to copy, if there is one.
    RaftLog { _files: Option<LogSnapshot> },
}

fn list_files(snapshot: &LogSnapshot) -> Vec<HeldFile> {
    let files = snapshot.files().iter();
    files
        .map(|file| HeldFile {
            name: file.name.clone(),
            bytes: file.bytes,
            length: file.length,
        })
        .collect()
}

fn expired() -> CommandError {
    let message = "the node released the log files before they were copied: it restarted, or the \
                   copy took too long";
    CommandError::new(ErrorCode::Control, message)
}

/// Releases a hold whose caller has disappeared.
async fn expire(holds: CopyHolds<Arc<BackupHold>>, id: u64) {
    let stalled = async {
        while let Some(hold) = holds.get(id) {
            if !matches!(*hold.replicas.lock().await, ReplicaHold::Segments(_)) {
                break;
            }
            if timeout(STALL_TIMEOUT, hold.progress.notified())
                .await
                .is_err()
            {
                return;
            }
        }
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = stalled => {}
        () = sleep(HOLD_TIMEOUT) => {}
    }
    if holds.release(id) {
        tracing::warn!("the hold on the log files expired; the backup in progress will fail");
    }
}

impl PlatformControlHandler {
    /// Records an action that changes nothing. If a Raft store cannot be written, the entry waits
    /// in the data directory for the next start.
    pub(super) async fn record_or_defer(
        &self,
        audit_log: &LocalAuditLog<'_>,
        action: AuditKind,
        object: AuditObject<'_>,
        details: Value,
    ) -> Result<(), CommandError> {
        let can_defer = self.context.metadata.raft.is_some();
        if self.context.store().health().writable || !can_defer {
            let recorded = audit_log.record(action, object, details.clone()).await;
            if recorded.is_ok() || !can_defer {
                return recorded;
            }
        }
        let deferred = audit_log.deferred(&self.directory);
        deferred.record(action, object, details).await
    }

    /// Pins the files of the log and of the replicas, and lists them.
    pub(super) async fn hold_log(
        &self,
        audit_log: &LocalAuditLog<'_>,
    ) -> Result<Value, CommandError> {
        self.record_or_defer(
            audit_log,
            AuditKind::Backup,
            AuditObject::node(""),
            Value::Null,
        )
        .await?;
        // The log comes first, so that a workflow that moves to the cluster buffer is in either.
        let snapshot = self.context.log.snapshot();
        let files = list_files(&snapshot);
        let pinned = self.context.cluster_buffer.hold_replicas().await;
        let (replicas, listing) = pinned.map_err(store_failure)?;
        let replicas =
            replicas.map_or(ReplicaHold::RaftLog { _files: None }, ReplicaHold::Segments);
        let hold = self.holds.hold(Arc::new(BackupHold {
            _log: snapshot,
            replicas: Mutex::new(replicas),
            progress: Notify::new(),
        }));
        let hold = hold.ok_or_else(|| {
            let message = "too many backups of this node are in progress";
            CommandError::new(ErrorCode::Control, message)
        })?;
        let expiry = expire(self.holds.clone(), hold);
        let stop = self.context.tasks.cancelled().clone();
        self.context.tasks.spawn("backup", async move {
            stop.run_until_cancelled(expiry).await;
        });
        Ok(json!(HeldLog {
            hold,
            files,
            cluster_buffer: listing
        }))
    }

    /// Notes that a backup is still copying the replicas.
    pub(super) fn extend_hold(&self, id: u64) -> Result<Value, CommandError> {
        let hold = self.holds.get(id).ok_or_else(expired)?;
        hold.progress.notify_one();
        Ok(Value::Null)
    }

    /// Pins the files of the Raft log and lists them. The replicas are released.
    pub(super) async fn hold_raft_log(&self, id: u64) -> Result<Value, CommandError> {
        let hold = self.holds.get(id).ok_or_else(expired)?;
        let mut replicas = hold.replicas.lock().await;
        let ReplicaHold::Segments(pinned) = &*replicas else {
            return Err(expired());
        };
        let snapshot = pinned.snapshot_raft_log().await.map_err(|error| {
            let message = format!("cannot back up the cluster buffer: {error}. Try again");
            CommandError::new(ErrorCode::Control, message)
        })?;
        let files = list_files(&snapshot);
        *replicas = ReplicaHold::RaftLog {
            _files: Some(snapshot),
        };
        hold.progress.notify_one();
        Ok(json!(HeldRaftLog { files }))
    }

    /// Releases the files that a backup has finished copying.
    pub(super) fn release_log(&self, id: u64) -> Result<Value, CommandError> {
        // Wakes the task that watches the hold, which shares it.
        let hold = self.holds.get(id).ok_or_else(expired)?;
        let was_held = self.holds.release(id);
        hold.progress.notify_one();
        was_held.then_some(Value::Null).ok_or_else(expired)
    }
}
