//! The status of the cluster that the API, the CLI and the web UI all show.

use std::collections::{BTreeMap, BTreeSet};

use hermod_api::platform::{BufferGroupStatus, ClusterStatus, PlatformError};
use hermod_sdk::internal::MemoryBudget;
use hermod_storage::internal::{clock_skews, rebuilding_members};

use super::{buffer_groups, disk_reports, members, nodes, unreplicated};
use crate::{
    base::{
        node_id::hex,
        worker_record::{SLOW_SYNC, millis},
    },
    cluster_buffer::group_of,
    context::PlatformContext,
};

/// Returns the cluster's status, and that of the buffer groups that it is based on.
pub(crate) async fn gather(
    context: &PlatformContext,
) -> Result<(ClusterStatus, Vec<BufferGroupStatus>), PlatformError> {
    let (overview, groups, skews, rebuilding, unreplicated_data) = tokio::join!(
        members::cluster(context),
        buffer_groups::all(context),
        skewed_clocks(context),
        rebuilding(context),
        unreplicated::all(context)
    );
    let groups = match context.metadata.raft {
        Some(_) => groups?,
        // The status must be available while an external database is not.
        None => Vec::new(),
    };

    let cut_links = context.metadata.links.cut_links(&context.name);
    let spare_voters = overview.survives;
    let mut status = ClusterStatus::new(overview, &groups, cut_links);
    status.set_secret_mismatches(context.metadata.secret_mismatches());
    status.memory_budget_bytes = MemoryBudget::installed().map(MemoryBudget::limit_bytes);
    status.memory_used_bytes = MemoryBudget::installed().map(MemoryBudget::used_bytes);
    status.clock_skew_ms = skews;
    status.slow_sync_ms = slow_syncs(context).await;
    status.conflicts = context.cluster_buffer.conflicts().await;
    limit_by_rebuilding(&mut status, spare_voters, &rebuilding);
    limit_by_orphaned_backlogs(&mut status, context).await;

    status.nodes = nodes::list(context, &status.overview).await;

    let mut workflows: BTreeSet<_> = unreplicated_data
        .iter()
        .map(|data| data.workflow.clone())
        .collect();
    let placed = groups.iter().flat_map(|group| &group.workflows).cloned();
    for workflow in context.paths.durable_workflows().into_iter().chain(placed) {
        if is_unreplicated(context, &workflow, &groups).await {
            workflows.insert(workflow);
        }
    }
    status.unreplicated_workflows = workflows.into_iter().collect();
    status.unreplicated_data = unreplicated_data;
    Ok((status, groups))
}

/// Returns by how many milliseconds each skewed clock is ahead, by node name.
pub(crate) async fn skewed_clocks(context: &PlatformContext) -> BTreeMap<String, i64> {
    match &context.metadata.raft {
        Some(raft) => clock_skews(raft).await,
        None => BTreeMap::new(),
    }
}

/// Describes a skewed clock for the CLI and for alerts.
pub fn describe_clock_skew(node: &str, skew_ms: i64) -> String {
    let direction = if skew_ms > 0 { "ahead of" } else { "behind" };
    let seconds = skew_ms.unsigned_abs() as f64 / 1_000.0;
    format!(
        "the clock of node `{node}` is {seconds:.1} s {direction} the others. Check its time synchronization"
    )
}

/// Returns how long a sync takes on each node where that is slow, by node name.
pub(crate) async fn slow_syncs(context: &PlatformContext) -> BTreeMap<String, u64> {
    let now_ms = context.store().now_ms();
    let mut times = BTreeMap::new();
    for (_, worker) in context.registry().workers().await.unwrap_or_default() {
        if worker
            .seen_ms
            .is_some_and(|seen_ms| now_ms < seen_ms + millis(context.ttl))
        {
            let sync_ms = worker
                .more
                .get(SLOW_SYNC)
                .and_then(serde_json::Value::as_u64);
            times.insert(worker.name, sync_ms);
        }
    }

    // What nodes report directly is newer, and arrives even while the store takes no writes.
    let metadata = &context.metadata;
    let reports = metadata.fitness.peers();
    for peer in metadata.links.peers() {
        if let Some(fitness) = reports.get(&peer.id) {
            times.insert(peer.name, fitness.slow_sync_ms());
        }
    }
    times.insert(context.name.clone(), metadata.fitness.own().slow_sync_ms());

    times
        .into_iter()
        .filter_map(|(node, sync_ms)| Some((node, sync_ms?)))
        .collect()
}

/// Describes a slow disk for the CLI and for alerts.
pub fn describe_slow_syncs(node: &str, sync_ms: u64) -> String {
    let seconds = sync_ms as f64 / 1_000.0;
    format!(
        "the disk of node `{node}` is slow: a sync takes {seconds:.1} s. Check its volume's limits and its other users"
    )
}

async fn rebuilding(context: &PlatformContext) -> Vec<u64> {
    match &context.metadata.raft {
        Some(raft) => rebuilding_members(raft).await,
        None => Vec::new(),
    }
}

/// Counts each voter whose metadata is being rebuilt as failed.
fn limit_by_rebuilding(status: &mut ClusterStatus, mut spare_voters: u32, rebuilding: &[u64]) {
    for member in status.overview.members.clone() {
        if member.voter && rebuilding.iter().any(|id| hex(*id) == member.id) {
            spare_voters = spare_voters.saturating_sub(1);
            status.limit(
                spare_voters,
                format!("the metadata on `{}` is catching up", member.name),
            );
        }
    }
}

/// Messages that were rescued from a conflict are on one disk until they are delivered, although
/// their workflow has the cluster buffer.
async fn limit_by_orphaned_backlogs(status: &mut ClusterStatus, context: &PlatformContext) {
    // A local read fails only if the store has stopped, which stops the node.
    for backlog in disk_reports::orphaned_backlogs(context)
        .await
        .unwrap_or_default()
    {
        if context.is_placed(&backlog.workflow).await {
            let reason = format!(
                "an orphaned backlog of `{}` is only on `{}`",
                backlog.workflow, backlog.node_name
            );
            status.limit(0, reason);
        }
    }
}

/// Returns whether a workflow has run in a cluster, and acknowledges messages that one disk has.
pub(crate) async fn is_unreplicated(
    context: &PlatformContext,
    workflow: &str,
    groups: &[BufferGroupStatus],
) -> bool {
    if !context.metadata.has_peers() {
        return false;
    }
    if !context.is_placed(workflow).await {
        return context.paths.is_durable(workflow) && context.lease(workflow).await.is_some();
    }

    groups
        .iter()
        .filter(|group| group.group as usize == group_of(workflow))
        .any(|group| {
            group
                .replicas
                .iter()
                .filter(|replica| replica.voter)
                .count()
                == 1
        })
}
