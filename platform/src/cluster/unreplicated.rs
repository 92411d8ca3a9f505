//! Finds the data that is on only one node's disk.
//!
//! A running node is asked, so that the answer includes everything that it has acknowledged. For any
//! other, its last report in the store stands in.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use hermod_model::{document::WorkflowRef, operations::UnreplicatedData};
use hermod_storage::{ObjectKey, ObjectKind, StoreError, StoreObject, registry::RegistryEntity};
use tokio::time::timeout;

use super::{
    checkpoint::has_saved_state,
    disk_reports::ReportedDisk,
    members, peers,
    rpc::{NodeRuntimeRequest, call_peer},
};
use crate::{base::node_id::parse_hex, context::PlatformContext};

/// How long a node may take to answer before its last report is used.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns what only this node has. A node without peers has nothing to compare itself with.
pub(crate) async fn local(context: &PlatformContext) -> Vec<UnreplicatedData> {
    if !context.metadata.has_peers() {
        return Vec::new();
    }

    let mut entries = Vec::new();
    for mut data in hermod_engine::internal::unreplicated_data(&context.engine) {
        data.node.clone_from(&context.name);
        if let Ok(Some(object)) = stored_workflow(context, &data.workflow).await
            && let Ok(workflow) = RegistryEntity::read(&object)
        {
            if WorkflowRef::from(&workflow.document)
                .buffer()
                .sink_id()
                .is_some()
            {
                // This is a copy of what the remote buffer has.
                data.backlog = 0;
            }
            if data.operators > 0
                && has_saved_state(context, &data.workflow, &workflow.document).await
            {
                data.operators = 0;
            }
        }
        if !data.is_empty() {
            entries.push(data);
        }
    }
    entries
}

/// Returns what only one node has, for all nodes.
pub(crate) async fn all(context: &PlatformContext) -> Vec<UnreplicatedData> {
    let nodes = nodes_with_workers(context).await.into_iter();
    let disks = nodes.map(async |node| match ask(context, node).await {
        Some(entries) => entries,
        None => reported(context, node).await,
    });
    join_all(disks.collect::<Vec<_>>()).await.concat()
}

/// Returns the workflows that have such data according to the nodes' reports, which are up to a
/// second old.
pub(crate) async fn reported_workflows(context: &PlatformContext) -> BTreeSet<String> {
    let mut workflows = BTreeSet::new();
    for node in nodes_with_workers(context).await {
        let entries = last_report(context, node).await;
        workflows.extend(entries.into_iter().map(|data| data.workflow));
    }
    workflows
}

/// Asks a node what only it has. Returns `None` if it does not answer, or is too old to know.
pub(super) async fn ask(context: &PlatformContext, node: u64) -> Option<Vec<UnreplicatedData>> {
    if node == context.owner.node {
        return Some(local(context).await);
    }
    if context.metadata.links.unreachable_for(node).is_some() {
        return None;
    }

    let peer = peers::find(context, node).await?;
    let answer = call_peer(context, &peer, NodeRuntimeRequest::UnreplicatedData);
    timeout(RESPONSE_TIMEOUT, answer).await.ok()?.ok()
}

async fn nodes_with_workers(context: &PlatformContext) -> BTreeSet<u64> {
    // The status must be available while an external database is not.
    let workers = context.registry().workers().await.unwrap_or_default();
    workers
        .iter()
        .filter(|(_, worker)| members::is_member(context, worker))
        .filter_map(|(_, worker)| parse_hex(worker.node.as_deref()?))
        .collect()
}

/// Returns what a node last reported, without the workflows that have been deleted since.
pub(super) async fn reported(context: &PlatformContext, node: u64) -> Vec<UnreplicatedData> {
    let mut entries = Vec::new();
    for data in last_report(context, node).await {
        if !matches!(stored_workflow(context, &data.workflow).await, Ok(None)) {
            entries.push(data);
        }
    }
    entries
}

async fn last_report(context: &PlatformContext, node: u64) -> Vec<UnreplicatedData> {
    let disk = ReportedDisk::of_node(context, node)
        .await
        .unwrap_or_default();
    if !disk.unreplicated.is_empty() {
        return disk.unreplicated;
    }

    // Releases before 0.6.0 report only their backlogs.
    disk.streams
        .into_iter()
        .filter(|stream| stream.end > stream.cursor && context.paths.is_durable(&stream.workflow))
        .map(|stream| {
            let mut data = UnreplicatedData::default();
            data.node.clone_from(&disk.name);
            data.backlog = stream.end - stream.cursor;
            data.workflow = stream.workflow;
            data
        })
        .collect()
}

/// Reads this node's copy, so that no report waits for a quorum.
async fn stored_workflow(
    context: &PlatformContext,
    id: &str,
) -> Result<Option<StoreObject>, StoreError> {
    let key = ObjectKey::new(ObjectKind::Workflow, id);
    context.local_object(&key).await
}
