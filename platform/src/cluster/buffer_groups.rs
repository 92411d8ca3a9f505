//! Describes each buffer group from the best-informed node, which is its leader.

use std::time::Duration;

use futures_util::future::join_all;
use hermod_api::platform::{BufferGroupState, BufferGroupStatus, PlatformError};
use tokio::{sync::oneshot, time::timeout};

use super::{
    peers::{self, PeerNode},
    rpc::{NodeRuntimeRequest, call_peer},
};
use crate::{base::error::from_registry_error, context::PlatformContext};

/// How long a node may take to ask the replicas of its groups.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_600);

/// A node that has been unreachable for this long is not asked.
const DOWN_AFTER: Duration = Duration::from_secs(1);

/// One node's view of all groups.
struct NodeView {
    node: String,
    groups: Vec<BufferGroupStatus>,
}

/// Returns this node's view of the groups.
pub(crate) async fn local(
    context: &PlatformContext,
) -> Result<Vec<BufferGroupStatus>, PlatformError> {
    let statuses = context.cluster_buffer.local_statuses().await;
    statuses.map_err(|error| from_registry_error(&error))
}

/// Returns the status of every group. Other nodes are asked only if this one sees a problem or
/// lacks a replica.
pub(crate) async fn all(
    context: &PlatformContext,
) -> Result<Vec<BufferGroupStatus>, PlatformError> {
    let mut groups = local(context).await?;
    if groups.is_empty() {
        return Ok(groups);
    }
    if (groups.iter()).any(|group| group.state != BufferGroupState::Healthy) {
        let peers = peers::all(context).await;
        let fetches: Vec<_> = peers.iter().map(|peer| fetch(context, peer)).collect();
        let mut views: Vec<_> = join_all(fetches).await.into_iter().flatten().collect();
        views.push(NodeView {
            node: context.name.clone(),
            groups: groups.clone(),
        });
        for group in &mut groups {
            *group = merge(group, &views);
        }
    }
    context.cluster_buffer.mark_conflicts(&mut groups).await;

    let workflows = context.cluster_buffer.workflows_by_group().await;
    let mut workflows = workflows.map_err(|error| from_registry_error(&error))?;
    for group in &mut groups {
        let number = group.group as usize;
        group.workflows = workflows.remove(&number).unwrap_or_default();
    }
    Ok(groups)
}

/// Hands over the groups that this node leads. That continues if the future is dropped, because an
/// abandoned handover would leave a group without an owner.
pub(crate) async fn hand_over_local(context: &PlatformContext) {
    let (buffer, stop) = (
        context.cluster_buffer.clone(),
        context.tasks.cancelled().clone(),
    );
    let (done, finished) = oneshot::channel::<()>();
    context.tasks.spawn("buffer group handover", async move {
        stop.run_until_cancelled(buffer.hand_over_all()).await;
        drop(done);
    });
    finished.await.unwrap_or_default();
}

async fn fetch(context: &PlatformContext, peer: &PeerNode) -> Option<NodeView> {
    if context.metadata.links.unreachable_for(peer.id) > Some(DOWN_AFTER) {
        return None;
    }
    let call = call_peer(context, peer, NodeRuntimeRequest::BufferGroups);
    Some(NodeView {
        groups: timeout(RESPONSE_TIMEOUT, call).await.ok()?.ok()?,
        node: peer.name.clone(),
    })
}

/// Picks the best view of a group, and adds the errors that nodes report about their own replicas.
fn merge(local: &BufferGroupStatus, views: &[NodeView]) -> BufferGroupStatus {
    let reports = views.iter().filter_map(|view| {
        let mut groups = view.groups.iter();
        Some((&view.node, groups.find(|group| group.group == local.group)?))
    });
    let best = reports.clone().max_by_key(|(node, group)| {
        let is_leader = group.leader.as_ref() == Some(*node);
        (is_leader, group.quorum, group.term)
    });
    let mut merged = best.map_or(local, |(_, group)| group).clone();
    let replicas = reports.flat_map(|(_, group)| &group.replicas);
    for failed in replicas.filter(|replica| replica.error.is_some()) {
        let mut known = merged.replicas.iter_mut();
        match known.find(|replica| replica.node == failed.node) {
            Some(replica) => replica.error.clone_from(&failed.error),
            None => merged.replicas.push(failed.clone()),
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn view(node: &str, mut group: Value) -> NodeView {
        group["group"] = 2.into();
        NodeView {
            node: node.to_owned(),
            groups: vec![serde_json::from_value(group).unwrap()],
        }
    }

    #[test]
    fn prefers_the_leaders_view_and_keeps_each_nodes_own_error() {
        let replica = |node: &str| json!({"node": node, "voter": true, "leader": node == "n2"});
        let failed = json!({"node": "n1", "voter": false, "leader": false, "error": "disk full"});
        let views = [
            view(
                "n1",
                json!({"state": "no_quorum", "quorum": false, "replicas": [failed]}),
            ),
            view(
                "n2",
                json!({
                    "state": "under_replicated", "quorum": true, "leader": "n2", "term": 4,
                    "replicas": [replica("n1"), replica("n2"), replica("n3")],
                }),
            ),
            view(
                "n3",
                json!({"state": "no_leader", "quorum": true, "term": 9, "replicas": []}),
            ),
        ];
        let merged = merge(&views[0].groups[0], &views);
        assert_eq!(merged.state, BufferGroupState::UnderReplicated);
        assert_eq!(merged.replicas.len(), 3);
        assert_eq!(merged.replicas[0].error.as_deref(), Some("disk full"));
    }
}
