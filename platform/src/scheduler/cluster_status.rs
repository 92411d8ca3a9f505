//! The cluster-wide view of workflows in the metadata store: each one's owner and last reported
//! status.

use std::collections::{BTreeMap, HashMap, HashSet};

use hermod_api::platform::{WorkflowState, extended::ExtendedWorkflowStatus};
use hermod_storage::{
    ObjectKey, ObjectKind, StoreObject,
    internal::{leases_of, workflow_leases},
    registry::workflow_id_from_lease,
};

use super::unassigned::{self, StoredWorkflowStatus, WorkerPool};
use crate::{
    cluster::peers::{self, PeerNode},
    context::PlatformContext,
};

/// The node that runs a workflow.
pub(crate) enum WorkflowOwner {
    /// This node.
    Local,
    /// Another node.
    Peer(PeerNode),
    /// A node that this one does not know.
    Unknown,
    /// No node.
    Unowned,
}

/// Returns the holder of a workflow's lease.
pub(crate) async fn owner(context: &PlatformContext, workflow: &str) -> WorkflowOwner {
    match context.owner_node(workflow).await {
        None => WorkflowOwner::Unowned,
        Some(node) if node == context.owner.node => WorkflowOwner::Local,
        Some(node) => match peers::find(context, node).await {
            Some(peer) => WorkflowOwner::Peer(peer),
            None => WorkflowOwner::Unknown,
        },
    }
}

/// Returns the statuses that owners last reported to the store, for all workflows or the given
/// ones.
pub(crate) async fn reported(
    context: &PlatformContext,
    workflow_ids: Option<&[&str]>,
) -> BTreeMap<String, StoredWorkflowStatus> {
    let objects = objects(context, ObjectKind::Status, workflow_ids)
        .await
        .into_iter();
    let reported = objects.filter_map(|object| StoredWorkflowStatus::read(&object));
    reported
        .map(|reported| (reported.status.workflow.clone(), reported))
        .collect()
}

/// Returns the objects of a kind that is keyed by workflow ID, for all workflows or the given ones.
async fn objects(
    context: &PlatformContext,
    kind: ObjectKind,
    workflow_ids: Option<&[&str]>,
) -> Vec<StoreObject> {
    let Some(ids) = workflow_ids else {
        return context.registry().all(kind).await.unwrap_or_default();
    };
    let mut found = Vec::new();
    for id in ids {
        let object = context.local_object(&ObjectKey::new(kind, *id)).await;
        found.extend(object.ok().flatten());
    }
    found
}

/// Returns the workflows that have a live lease.
async fn leased_workflows(
    context: &PlatformContext,
    workflow_ids: Option<&[&str]>,
) -> HashSet<String> {
    let now_ms = context.store().now_ms();
    let leases = match workflow_ids {
        Some(ids) => {
            let ids: Vec<&str> = ids.iter().map(AsRef::as_ref).collect();
            leases_of(context.registry(), &ids).await
        }
        None => workflow_leases(context.registry()).await,
    };
    let leases = leases.unwrap_or_default().into_iter();
    let live = leases.filter(|lease| lease.live_owner(now_ms).is_some());
    live.filter_map(|lease| Some(workflow_id_from_lease(&lease.name)?.to_owned()))
        .collect()
}

/// Completes the statuses of unowned workflows with their last report or the reason they are
/// unassigned.
pub(crate) async fn explain_unassigned(
    context: &PlatformContext,
    statuses: &mut BTreeMap<String, StoredWorkflowStatus>,
    workflow_ids: Option<&[&str]>,
) {
    let leased = leased_workflows(context, workflow_ids).await;
    let mut unassigned = objects(context, ObjectKind::Workflow, workflow_ids).await;
    unassigned.retain(|object| !leased.contains(&*object.key.id));
    if !unassigned.is_empty() {
        let pool = WorkerPool::read(context).await;
        for object in &unassigned {
            let id = &*object.key.id;
            let last_report = statuses.get(id);
            if let Some(status) =
                unassigned::waiting_status(context, &pool, object, last_report).await
            {
                statuses.insert(id.to_owned(), status.into());
            }
        }
    }
    let heartbeats = last_heartbeats(context).await;
    for (id, reported) in statuses {
        let (status, is_leased) = (&mut reported.status, leased.contains(id));
        invalidate_if_unleased(status, is_leased);
        // Owners report every change, so a status is current as of its owner's last heartbeat.
        if is_leased
            && let Some(seen_ms) = status.node.as_deref().and_then(|node| heartbeats.get(node))
        {
            status.at_ms = status.at_ms.max(*seen_ms);
        }
    }
}

/// Returns each node's last heartbeat, by name.
async fn last_heartbeats(context: &PlatformContext) -> HashMap<String, u64> {
    let workers = context.registry().workers().await.unwrap_or_default();
    let heartbeats = workers
        .into_iter()
        .filter_map(|(_, worker)| Some((worker.name, worker.seen_ms?)));
    heartbeats.collect()
}

/// Marks an unleased workflow's active state as unknown, since it cannot still be running.
fn invalidate_if_unleased(status: &mut ExtendedWorkflowStatus, leased: bool) {
    let is_active = matches!(
        status.state,
        WorkflowState::Running | WorkflowState::Probing | WorkflowState::Draining
    );
    if is_active && !leased {
        status.state = WorkflowState::Unknown;
    }
}
