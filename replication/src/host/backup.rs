//! Backups of running replicas.
//!
//! A backup has the layout of the host's directory, and is copied in this order: each checkpoint,
//! its segments, and the Raft log. The segments change while they are copied, but the Raft log then
//! holds every entry that changed them, and applying an entry is idempotent.

use std::{io, path::PathBuf, sync::Arc, time::Duration};

use futures_util::future::join_all;
use hermod_wal::{AppendError, Batch, Log, LogSnapshot};
use tokio::time::{Instant, sleep};

use super::ReplicaHost;
use crate::{
    error::ReplicationError,
    files::{BackupPin, segment_name},
    group::BufferGroup,
    replica::Replica,
    sync::blocking,
    type_config::{GroupLogId, is_voter, members, next_index, quorum_value},
};

/// How long the local replica may take to start, and a quorum to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the local replica may take to receive what the others had when the backup started.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(15);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A replica whose files can be copied. Its disk usage grows until this is dropped.
pub struct HeldReplica {
    /// The replica's directory.
    pub dir: PathBuf,
    /// The name and contents of the checkpoint file. The file itself may be replaced at any time.
    pub checkpoint: Option<(&'static str, Vec<u8>)>,
    /// The names of the segment files to copy.
    pub segments: Vec<String>,
    /// Whether a quorum confirmed that the replica has everything acknowledged so far (I1).
    pub is_current: bool,
    checkpoint_end: u64,
    replica: Arc<Replica>,
    _pin: BackupPin,
}

impl BufferGroup {
    /// Waits until this node's replica has caught up, if the group has a quorum, and holds it for a
    /// backup. Copy its files, then those of [`ReplicaHost::snapshot_raft_log`].
    ///
    /// # Errors
    /// Fails if the replica is not running, is not a voter, or does not catch up.
    pub async fn hold_for_backup(&self) -> Result<HeldReplica, ReplicationError> {
        let replica = retry(RESPONSE_TIMEOUT, || async { self.voting_replica() }).await?;
        let quorum_end = retry(RESPONSE_TIMEOUT, || last_log_of_quorum(&replica)).await;
        if let Ok(end) = quorum_end {
            retry(CATCH_UP_TIMEOUT, || ensure_caught_up(&replica, end)).await?;
        }
        let (files, dir) = (Arc::clone(&replica.files), replica.files.dir.clone());
        let pin = BackupPin::new(Arc::clone(&files));
        let checkpoint = blocking(move || files.read_checkpoint_file()).await;
        let checkpoint = checkpoint.map_err(|error| ReplicationError::Io {
            path: dir.clone(),
            error,
        })?;
        let segments = checkpoint.state.segments.keys();
        Ok(HeldReplica {
            dir,
            segments: segments.map(|segment| segment_name(*segment)).collect(),
            is_current: quorum_end.is_ok(),
            checkpoint_end: checkpoint.state.next_index(),
            checkpoint: checkpoint.file,
            replica,
            _pin: pin,
        })
    }

    fn voting_replica(&self) -> Result<Arc<Replica>, ReplicationError> {
        let replica = self.replica()?;
        let metrics = replica.metrics();
        if !is_voter(metrics.membership_config.membership(), metrics.id) {
            let reason = "this node has no complete replica of it";
            return Err(ReplicationError::unavailable(reason));
        }
        Ok(replica)
    }
}

impl ReplicaHost {
    /// Pins the files of the Raft log, after the segments of the replicas have been copied.
    ///
    /// # Errors
    /// Fails if the Raft log does not complete those copies, because a replica was restarted or
    /// rebuilt in the meantime.
    pub async fn snapshot_raft_log(
        &self,
        replicas: &[HeldReplica],
    ) -> Result<LogSnapshot, ReplicationError> {
        let io_error = |error| ReplicationError::Io {
            path: self.options.dir.clone(),
            error,
        };
        let wal = Arc::clone(&self.wal);
        let wal = blocking(move || wal.get()).await.map_err(io_error)?;
        // A snapshot covers only what is durable, and an entry can be applied before that.
        sync(&wal).await.map_err(io_error)?;
        let snapshot = wal.snapshot();
        for held in replicas {
            let files = Arc::clone(&held.replica.files);
            let is_open = blocking(move || files.ensure_open()).await.is_ok();
            let purged = held.replica.log.purged().map_err(io_error)?;
            if !is_open || next_index(purged) > held.checkpoint_end {
                let reason = "a replica was restarted or rebuilt while it was being copied";
                return Err(ReplicationError::unavailable(reason));
            }
        }
        Ok(snapshot)
    }
}

/// Waits until everything appended so far is durable.
async fn sync(wal: &Log) -> io::Result<()> {
    loop {
        let mut batch = Batch::new();
        // This register never exists.
        batch.unset("barrier");
        batch.reserved();
        let ticket = match wal.append(batch) {
            Err(AppendError::Busy) => None,
            appended => Some(appended.map_err(io::Error::other)?),
        };
        match ticket {
            Some(ticket) => return ticket.await.map(drop).map_err(io::Error::other),
            None => wal.wait_for_capacity().await,
        }
    }
}

/// Returns the end of the most recent log among a quorum, which contains every committed entry.
async fn last_log_of_quorum(replica: &Replica) -> Result<Option<GroupLogId>, ReplicationError> {
    let metrics = replica.metrics();
    let membership = metrics.membership_config.membership();
    let probes = members(membership).map(|member| async move {
        let response = if member == replica.client.local {
            replica.probe().await.ok()?
        } else {
            replica.client.probe(member).await.ok()?
        };
        Some((member.replica, response.last_log))
    });
    let responses: Vec<_> = join_all(probes).await.into_iter().flatten().collect();
    let responded = |voter: u64| responses.iter().any(|(replica, _)| *replica == voter);
    if quorum_value(membership, responded) != Some(true) {
        return Err(ReplicationError::unavailable("the group has no quorum"));
    }
    Ok(responses.iter().filter_map(|(_, last)| *last).max())
}

async fn ensure_caught_up(
    replica: &Replica,
    end: Option<GroupLogId>,
) -> Result<(), ReplicationError> {
    let last = replica.log.last_log_id().await;
    if last.map_err(ReplicationError::unavailable)? < end {
        let reason = "this node's replica is behind the others";
        return Err(ReplicationError::unavailable(reason));
    }
    Ok(())
}

/// Repeats an attempt until it succeeds or the time is up.
async fn retry<T, F: Future<Output = Result<T, ReplicationError>>>(
    limit: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, ReplicationError> {
    let deadline = Instant::now() + limit;
    loop {
        let result = attempt().await;
        if result.is_ok() || Instant::now() >= deadline {
            return result;
        }
        sleep(POLL_INTERVAL).await;
    }
}
