//! Sends a snapshot to a replica that is too far behind for the Raft log.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use hermod_wal::disk::{DiskFile, FileAccessMode};
use openraft::raft::SnapshotResponse;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout},
};

use crate::{
    files::{ReplicaFiles, SegmentChunk, read_exact},
    rpc::{GroupClient, Install, MissingSegments},
    state::GroupState,
    sync::blocking,
    timing::APPEND_TIMEOUT,
    type_config::{GroupMember, GroupTypes, GroupVote, PaddedBytes},
};

/// Size of a chunk. Only one is in memory at a time (I9).
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

/// Timeout for a request that may sync whole segments.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum pause between chunks.
const MAX_PAUSE: Duration = Duration::from_millis(50);

/// How long a chunk waits for those of other groups, whose replica may have stalled (I13).
const MAX_TURN_WAIT: Duration = Duration::from_millis(500);

/// How many of a snapshot's oldest segments stay readable even if the group removes them.
const MAX_PINNED_SEGMENTS: usize = 8;

/// A transfer is paced only while it is this many times as fast as the group's writes. Each one must
/// leave less to copy than it found, or the replica would never catch up.
const MIN_PACED_LEAD: u64 = 3;

/// Limits all transfers of a node together to half of the time, which leaves the rest to ingest.
#[derive(Default)]
pub(crate) struct TransferPacer(Mutex<()>);

impl TransferPacer {
    /// Copies a chunk, then pauses for as long as that took.
    pub(crate) async fn run(&self, copy: impl Future<Output = io::Result<()>>) -> io::Result<()> {
        let _turn = timeout(MAX_TURN_WAIT, self.0.lock()).await;
        let started = Instant::now();
        copy.await?;
        sleep(started.elapsed().min(MAX_PAUSE)).await;
        Ok(())
    }
}

/// Returns the offset and size of each chunk of a segment, without the zeros at its end.
pub(crate) fn chunks(
    state: &GroupState,
    segment: u64,
) -> impl Iterator<Item = (u64, usize)> + use<> {
    let end = state.written_bytes(segment);
    let offsets = (0..end).step_by(CHUNK_BYTES);
    offsets.map(move |offset| (offset, CHUNK_BYTES.min((end - offset) as usize)))
}

/// Copies the segments that a replica lacks, then has it install the snapshot.
pub(crate) async fn send_snapshot(
    client: &GroupClient,
    files: &Arc<ReplicaFiles>,
    pacer: &TransferPacer,
    to: GroupMember,
    vote: GroupVote,
    state: GroupState,
) -> io::Result<SnapshotResponse<GroupTypes>> {
    let missing = client
        .call(to, MissingSegments(state.clone()), APPEND_TIMEOUT)
        .await
        .map_err(io::Error::other)?;
    let node = format!("{:016x}", to.node);
    tracing::info!(group = %client.group, node, segments = missing.len(), "copying segments to a replica");

    let _in_progress = files.transfers.token();
    // While the sinks keep up, every segment is removed before a transfer could finish.
    let mut pinned = BTreeMap::new();
    for segment in missing.iter().take(MAX_PINNED_SEGMENTS) {
        pinned.insert(*segment, open_intact(files, *segment).await?);
    }
    let written_before = files.written_bytes();
    let mut copied_bytes: u64 = 0;
    // If the group removes any other segment in the meantime, the transfer fails, and the next one
    // resumes with a newer snapshot. The newest segments are the most likely to be in that one too.
    for segment in missing.into_iter().rev() {
        let file = match pinned.remove(&segment) {
            Some(file) => file,
            None => open_intact(files, segment).await?,
        };
        for (offset, bytes) in chunks(&state, segment) {
            let is_paced =
                copied_bytes >= MIN_PACED_LEAD * (files.written_bytes() - written_before);
            copied_bytes += bytes as u64;

            let file = Arc::clone(&file);
            let read = move || read_exact(&*file, offset, bytes).map(PaddedBytes::from);
            let copy = async {
                let chunk = SegmentChunk::new(&state, segment, offset, blocking(read).await?);
                let sent = client.call(to, chunk, SYNC_TIMEOUT);
                sent.await.map_err(io::Error::other)
            };
            if is_paced {
                pacer.run(copy).await?;
            } else {
                copy.await?;
            }
        }
    }
    let installed = client.call(to, Install { vote, state }, SYNC_TIMEOUT);
    installed.await.map_err(io::Error::other)
}

async fn open_intact(files: &Arc<ReplicaFiles>, segment: u64) -> io::Result<Arc<dyn DiskFile>> {
    let checked = Arc::clone(files);
    if !blocking(move || checked.is_intact(segment)).await? {
        // I6: damage is copied only if no replica can repair it.
        files.damage.report_and_wait(segment).await;
    }

    let files = Arc::clone(files);
    blocking(move || (files.disk).open(&files.segment_path(segment), FileAccessMode::Read)).await
}
