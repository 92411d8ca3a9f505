//! Writes checkpoints, purges the Raft log and deletes obsolete segments.

use std::{
    convert::Infallible,
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::time::{Instant, sleep};

use crate::{
    replica::Replica,
    sync::blocking,
    type_config::{GroupLogId, GroupMetrics, next_index},
};

/// Interval between checks of whether a checkpoint is due.
const INTERVAL: Duration = Duration::from_millis(250);

/// Maximum interval between checks of the free space.
const SPACE_INTERVAL: Duration = Duration::from_secs(1);

/// A checkpoint is written after one segment of data, or after this time.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5);

/// How large the Raft log may grow for a replica that is catching up, in segments (I9).
const MAX_RETAINED_SEGMENTS: u64 = 4;

/// Runs until an operation fails.
pub(crate) async fn run(replica: &Replica, erase_interval: Duration) -> io::Result<Infallible> {
    let (mut checkpoint, mut purgeable) = (None, None);
    let (mut checkpointed_at, mut measured_at) = (Instant::now(), Instant::now());
    let mut marked = None;
    loop {
        sleep(replica.client.strain.pace(INTERVAL)).await;
        let metrics = replica.metrics();
        let is_new_checkpoint = metrics.snapshot != checkpoint;
        if is_new_checkpoint {
            checkpointed_at = Instant::now();
            // The entries since the previous checkpoint are kept for followers that lag.
            purgeable = std::mem::replace(&mut checkpoint, metrics.snapshot);
        } else if checkpointed_at.elapsed() >= erase_interval && metrics.purged < checkpoint {
            // I15: a quiet group writes no further checkpoint, and would keep its last entries.
            purgeable = checkpoint;
        }
        if let Some(last) = purgeable.take_if(|last| !is_needed(replica, &metrics, *last)) {
            let purged = replica.raft.trigger().purge_log(last.index).await;
            purged.map_err(io::Error::other)?;
            (replica.log.purge_requested).store(last.index + 1, Ordering::Relaxed);
        }
        // I8: only a checkpoint frees obsolete segments and Raft entries, so it comes sooner when
        // space is short.
        let due_bytes = u64::from(replica.segment_bytes).min(replica.available_bytes() / 64);
        let is_due = replica.files.bytes_since_checkpoint() >= due_bytes
            || checkpointed_at.elapsed() >= CHECKPOINT_INTERVAL;
        if is_due && metrics.last_applied > checkpoint {
            let triggered = replica.raft.trigger().snapshot().await;
            triggered.map_err(io::Error::other)?;
        }
        if std::mem::replace(&mut marked, metrics.last_applied) != metrics.last_applied {
            let files = Arc::clone(&replica.files);
            tokio::task::spawn_blocking(move || files.commit_marker.sync()).await?;
        }
        if is_new_checkpoint || measured_at.elapsed() >= SPACE_INTERVAL {
            measured_at = Instant::now();
            let files = Arc::clone(&replica.files);
            let space = blocking(move || {
                if is_new_checkpoint {
                    files.delete_obsolete()?;
                }
                files.ensure_open()?;
                files.usable_space()
            });
            replica.set_available_bytes(space.await?.available_bytes);
        }
    }
}

/// Syncs segment data between checkpoints, until that fails.
pub(crate) async fn write_back(replica: &Replica) -> io::Result<Infallible> {
    loop {
        replica.files.wait_for_portion().await;
        let files = Arc::clone(&replica.files);
        blocking(move || files.write_back()).await?;
    }
}

/// Returns whether the entries up to `last` must not be purged yet.
fn is_needed(replica: &Replica, metrics: &GroupMetrics, last: GroupLogId) -> bool {
    // A replica that is copying segments needs the entries that follow them, until it has received
    // those too. Otherwise it would have to copy segments again.
    let is_catching_up = |(follower, matched): (&u64, &Option<GroupLogId>)| {
        next_index(*matched) <= last.index && replica.liveness.is_following(*follower, metrics.vote)
    };
    let has_recipient = !replica.files.transfers.is_empty()
        || metrics.replication.iter().flatten().any(is_catching_up);
    let max_bytes = MAX_RETAINED_SEGMENTS * u64::from(replica.segment_bytes);
    let has_room = replica.log.stored_bytes() < max_bytes.min(replica.available_bytes());
    replica.files.is_being_backed_up() || (has_recipient && has_room)
}
