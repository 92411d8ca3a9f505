//! Decides the one state of each node that the API, the CLI and the web UI all show.

use hermod_api::platform::ClusterOverview;
use hermod_model::operations::{NodeState, NodeStatus};
use hermod_storage::registry::WorkerRecord;

use super::members;
use crate::{base::worker_record, context::PlatformContext};

/// Returns the members, followed by the workers that are none. A removed member is left out.
pub(crate) async fn list(context: &PlatformContext, overview: &ClusterOverview) -> Vec<NodeStatus> {
    let mut nodes: Vec<_> = overview.members.iter().map(NodeStatus::from).collect();
    let raft_members = overview.term.map_or(0, |_| nodes.len());

    // The status must be available while an external database is not.
    let workers = context.registry().workers().await.unwrap_or_default();
    for (_, worker) in workers {
        if !members::is_member(context, &worker) {
            continue;
        }

        let index = nodes
            .iter()
            .position(|node| node.worker.is_none() && node.id.is_some() && node.id == worker.node)
            .unwrap_or(nodes.len());
        if index == nodes.len() {
            nodes.push(of_other_worker(context, &worker));
        }
        let Some(node) = nodes.get_mut(index) else {
            continue;
        };

        // Raft notices a failure sooner than a missing heartbeat shows it.
        if index >= raft_members && node.id.is_some() {
            node.state = state_by_heartbeat(context, &worker);
        }
        if node.state == NodeState::Online && worker.draining {
            node.state = NodeState::Draining;
        }
        node.worker = Some(worker.id);
    }
    nodes
}

fn of_other_worker(context: &PlatformContext, worker: &WorkerRecord) -> NodeStatus {
    let name = Some(&worker.name).filter(|name| !name.is_empty());
    let now_ms = context.store().now_ms();

    let mut node = NodeStatus::of_worker(name.unwrap_or(&worker.id).clone());
    node.id.clone_from(&worker.node);
    node.heard_ms_ago = worker.seen_ms.map(|seen_ms| now_ms.saturating_sub(seen_ms));
    node
}

/// A worker whose leases have expired runs nothing.
fn state_by_heartbeat(context: &PlatformContext, worker: &WorkerRecord) -> NodeState {
    let now_ms = context.store().now_ms();
    let is_heard = worker
        .seen_ms
        .is_some_and(|seen_ms| now_ms < seen_ms + worker_record::millis(context.ttl));
    if is_heard {
        NodeState::Online
    } else {
        NodeState::Unreachable
    }
}
