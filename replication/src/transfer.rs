//! Sends a snapshot to a replica that is too far behind for the Raft log.

use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use hermod_wal::disk::FileAccessMode;
use openraft::raft::SnapshotResponse;
use tokio::time::{Instant, sleep};

use crate::{
    codec,
    files::{ReplicaFiles, SegmentChunk, read_exact},
    rpc::{GroupClient, GroupMessage},
    state::GroupState,
    sync::blocking,
    timing::APPEND_TIMEOUT,
    type_config::{GroupMember, GroupVote, PaddedBytes},
};

/// Size of a chunk. Only one is in memory at a time (I9).
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

/// Timeout for a request that may sync whole segments.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum pause between chunks.
const MAX_PAUSE: Duration = Duration::from_millis(50);

/// Copies the segments that a replica lacks, then has it install the encoded snapshot.
pub(crate) async fn send_snapshot(
    client: &GroupClient,
    files: &Arc<ReplicaFiles>,
    to: GroupMember,
    vote: GroupVote,
    snapshot: &[u8],
) -> io::Result<SnapshotResponse<u64>> {
    let state: GroupState = codec::decode(snapshot)?;
    let request = GroupMessage::MissingSegments(state.clone());
    let missing = client.call(to, request, APPEND_TIMEOUT).await;
    let missing: Vec<u64> = missing.map_err(io::Error::other)?;
    let (group, node) = (client.group, format!("{:016x}", to.node));
    tracing::info!(%group, node, segments = missing.len(), "copying segments to a replica");
    // If the group removes a segment in the meantime, the transfer fails, and the next one resumes
    // with a newer snapshot. The newest segments are the most likely to be in that one too.
    for segment in missing.into_iter().rev() {
        send_segment(client, files, to, &state, segment).await?;
    }
    let installed = client.call(to, GroupMessage::Install { vote, state }, SYNC_TIMEOUT);
    installed.await.map_err(io::Error::other)
}

async fn send_segment(
    client: &GroupClient,
    files: &Arc<ReplicaFiles>,
    to: GroupMember,
    state: &GroupState,
    segment: u64,
) -> io::Result<()> {
    let capacity = state.segments.get(&segment).copied().unwrap_or(0);
    let local = Arc::clone(files);
    if !blocking(move || local.is_intact(segment)).await? {
        // I6: damage is copied only if no replica can repair it.
        files.damage.report_and_wait(segment).await;
    }
    let (disk, path) = (Arc::clone(&files.disk), files.segment_path(segment));
    let file = blocking(move || disk.open(&path, FileAccessMode::Read)).await?;
    for offset in (0..capacity).step_by(CHUNK_BYTES) {
        let started = Instant::now();
        let (file, bytes) = (
            Arc::clone(&file),
            CHUNK_BYTES.min((capacity - offset) as usize),
        );
        let data = blocking(move || Ok(PaddedBytes::new(&read_exact(&*file, offset, bytes)?)));
        let chunk = SegmentChunk {
            snapshot: state.next_index(),
            segment,
            capacity,
            is_sealed: state.is_sealed(segment),
            offset,
            data: data.await?,
        };
        let sent = client.call::<()>(to, GroupMessage::Chunk(chunk), SYNC_TIMEOUT);
        sent.await.map_err(io::Error::other)?;
        files.chunks_sent.fetch_add(1, Ordering::Relaxed);
        // Pause as long as the chunk took, which leaves half of the disk and network to ingest.
        sleep(started.elapsed().min(MAX_PAUSE)).await;
    }
    Ok(())
}
