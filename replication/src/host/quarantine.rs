//! Gives up a host's replicas after its Raft log has been found corrupt (I6).
//!
//! Those replicas may have forgotten votes and acknowledged entries, so they must never run again
//! under their ID. The host starts empty under a new one, and the leaders add it like a new node.
//! That declares the old replicas lost for good, so it happens only while every group has a quorum
//! without them.

use std::{collections::BTreeSet, io, sync::Arc};

use hermod_wal::Log;

use super::{RAFT_LOG_DIRECTORY, REPLICA_ID, ReplicaHostOptions, group_directory};
use crate::{
    files::{QUARANTINE_PREFIX, ignore_missing},
    raft_log::STREAM_SUFFIX,
    rpc::ReplicaReport,
    shared_wal::raft_log_options,
    survey,
    sync::blocking,
    type_config::GroupId,
};

/// Moves the Raft log and the replicas into a subdirectory. Returns `false`, and moves nothing, if a
/// group might depend on them.
pub(super) async fn try_quarantine(options: &ReplicaHostOptions) -> io::Result<bool> {
    let reports = survey::all_groups(&options.client(GroupId(0), 0)).await;
    if reports.is_empty() {
        return Ok(false);
    }
    let options = options.clone();
    blocking(move || {
        let (replica, mut groups) = read_damaged_log(&options)?;
        // The damage may hide a group.
        let includes_node = |report: &&ReplicaReport| {
            (report.members.iter()).any(|member| member.node == options.node)
        };
        groups.extend(
            reports
                .iter()
                .filter(includes_node)
                .map(|report| report.group),
        );
        let has_quorum = |group: &GroupId| {
            (reports.iter()).any(|report| report.group == *group && report.leads_without_caller)
        };
        if !groups.iter().all(has_quorum) {
            return Ok(false);
        }
        move_files(&options, replica, &groups).map(|()| true)
    })
    .await
}

/// Returns the replica ID and the groups with entries, as far as they can be read.
fn read_damaged_log(options: &ReplicaHostOptions) -> io::Result<(u64, BTreeSet<GroupId>)> {
    let log_options =
        raft_log_options(&options.dir.join(RAFT_LOG_DIRECTORY), options.segment_bytes);
    let log = Log::open_on(log_options, Arc::clone(&options.disk)).map_err(io::Error::other)?;
    let replica = log.register(REPLICA_ID);
    let replica = replica.and_then(|id| id.first_chunk().copied().map(u64::from_le_bytes));
    let streams = log.streams().into_iter().filter(|stream| stream.next.0 > 0);
    let groups = streams.filter_map(|stream| {
        let id = u64::from_str_radix(stream.name.strip_suffix(STREAM_SUFFIX)?, 16);
        id.ok().map(GroupId)
    });
    let replica = replica.unwrap_or_else(|| options.disk.entropy());
    Ok((replica, groups.collect()))
}

fn move_files(
    options: &ReplicaHostOptions,
    replica: u64,
    groups: &BTreeSet<GroupId>,
) -> io::Result<()> {
    let (disk, from) = (&options.disk, &options.dir);
    let to = from.join(format!("{QUARANTINE_PREFIX}{replica:016x}"));
    disk.create_dir(&to)?;
    for name in groups.iter().map(|group| group_directory(*group, replica)) {
        ignore_missing(disk.rename(&from.join(&name), &to.join(&name)))?;
    }
    // The Raft log goes last, so that the host is still damaged after a crash in between.
    disk.sync_dir(from)?;
    disk.rename(&from.join(RAFT_LOG_DIRECTORY), &to.join(RAFT_LOG_DIRECTORY))?;
    disk.sync_dir(&to)?;
    disk.sync_dir(from)?;
    tracing::error!(
        quarantine = %to.display(),
        "the Raft log of the cluster buffer is corrupt; rebuilding this node's replicas from the \
         others. Delete the quarantined files once all groups are healthy"
    );
    Ok(())
}
