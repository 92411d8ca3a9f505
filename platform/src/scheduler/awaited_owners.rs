//! Finds out whether a node has finished with a former file buffer of a workflow, or is gone for good (I17).

use hermod_engine::internal::{AwaitedOwner, NodeFate};
use hermod_storage::registry::{RegistryError, WorkerRecord};
use tokio::time::timeout;

use super::{
    former_offsets::{self, STORE_TIMEOUT},
    handover::{self, lost_marker_key},
};
use crate::{
    base::{node_id::hex, worker_record},
    cluster::{disk_reports::ReportedDisk, members::is_member},
    context::PlatformContext,
};

/// The node counts as missing while the store does not answer.
pub(super) async fn fate_of(
    context: &PlatformContext,
    workflow: &str,
    owner: &AwaitedOwner,
) -> NodeFate {
    let error = match timeout(STORE_TIMEOUT, find_fate(context, workflow, owner)).await {
        Ok(Ok(fate)) => return fate,
        Ok(Err(error)) => error.to_string(),
        Err(elapsed) => elapsed.to_string(),
    };
    tracing::debug!(
        workflow,
        error,
        "cannot read what has become of a former owner; retrying"
    );
    NodeFate::Missing
}

async fn find_fate(
    context: &PlatformContext,
    workflow: &str,
    owner: &AwaitedOwner,
) -> Result<NodeFate, RegistryError> {
    let lost_marker = lost_marker_key(workflow, &owner.stream);
    if context.local_object(&lost_marker).await?.is_some() {
        return Ok(NodeFate::Removed);
    }

    let node = Some(hex(owner.node));
    let workers = context.registry().workers().await?;
    let worker = (workers.iter().map(|(_, worker)| worker))
        .filter(|worker| worker.node == node)
        .max_by_key(|worker| worker.seen_ms);

    // A buffer without commits has nothing to report.
    let has_run = !owner.has_crashed
        || former_offsets::is_reported(context, workflow, &owner.stream).await?
        || worker.is_some_and(|worker| has_settled_again(context, worker, owner));
    if has_run && !has_backlog(context, workflow, owner).await? {
        return Ok(NodeFate::Finished);
    }

    let raft = context.metadata.raft.as_ref();
    let may_return = worker.is_some_and(|worker| is_member(context, worker))
        || raft.is_some_and(|raft| raft.member_address(owner.node).is_some());
    Ok(if may_return {
        NodeFate::Missing
    } else {
        NodeFate::Removed
    })
}

fn has_settled_again(
    context: &PlatformContext,
    worker: &WorkerRecord,
    owner: &AwaitedOwner,
) -> bool {
    // The store's clock may be ahead of the one that noticed the crash, so the heartbeat must also be recent.
    let now_ms = context.store().now_ms();
    let recent_ms = now_ms.saturating_sub(worker_record::millis(context.ttl) / 2);
    worker.seen_ms > Some(owner.noticed_ms.max(recent_ms))
        && worker_record::is_settled(worker, now_ms, context.ttl)
}

async fn has_backlog(
    context: &PlatformContext,
    workflow: &str,
    owner: &AwaitedOwner,
) -> Result<bool, RegistryError> {
    let records = handover::read(context, Some(workflow)).await?;
    if records.iter().any(|(_, it)| it.stream == owner.stream) {
        return Ok(true);
    }

    let disk = ReportedDisk::of_node(context, owner.node).await?;
    let mut backlogs = disk.streams.into_iter();
    Ok(backlogs.any(|backlog| backlog.stream == owner.stream && backlog.end > backlog.cursor))
}
