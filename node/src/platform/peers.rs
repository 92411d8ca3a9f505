//! Discovers the other nodes and addresses calls to them.

use std::time::Duration;

use bytes::Bytes;
use hermod_storage::channel::{RpcRequest, RpcTopic};
use serde_json::Value;

use super::{
    context::{PlatformContext, parse_hex},
    heartbeat,
};

/// Another node in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PeerNode {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) address: String,
}

/// Returns all other nodes: the Raft members or the workers that share the database, plus remote
/// workers.
pub(super) async fn all(core: &PlatformContext) -> Vec<PeerNode> {
    let mut members = Vec::new();
    let is_raft = core.metadata.raft.is_some();
    if let Some(raft) = &core.metadata.raft {
        let status = raft.status();
        let others = status
            .members
            .into_iter()
            .filter(|member| member.id != status.id);
        members.extend(others.map(|member| PeerNode {
            id: member.id,
            name: member.name,
            address: member.address,
        }));
    }
    // Without a membership list, a node that has been silent for a while is considered gone.
    let now_ms = core.store().now_ms();
    let workers = core.registry().workers().await.unwrap_or_default();
    let live = workers
        .into_iter()
        .map(|(_, worker)| worker)
        .filter(|worker| worker.is_alive(now_ms));
    members.extend(live.filter_map(|worker| {
        let id = parse_hex(worker.node.as_deref()?)?;
        let is_remote = heartbeat::is_remote(&worker);
        let address = worker.more.get("address").and_then(Value::as_str);
        // A remote worker's gateway can reach it without an address.
        let address = address.or(is_remote.then_some(""))?.to_owned();
        (id != core.owner.node && (is_remote || !is_raft)).then_some(PeerNode {
            id,
            name: worker.name,
            address,
        })
    }));
    members
}

/// Returns the peer with the given ID.
pub(super) async fn find(core: &PlatformContext, id: u64) -> Option<PeerNode> {
    all(core).await.into_iter().find(|peer| peer.id == id)
}

/// Builds a call to a peer.
pub(super) fn call(
    core: &PlatformContext,
    peer: &PeerNode,
    topic: RpcTopic,
    body: Bytes,
) -> RpcRequest {
    RpcRequest {
        cluster: core.metadata.cluster(),
        from: core.owner.node,
        to: peer.id,
        topic,
        body,
    }
}

/// Timeout of a request to another node about its own data.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
