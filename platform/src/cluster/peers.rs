//! Discovers the other nodes and addresses calls to them.

use std::time::Duration;

use bytes::Bytes;
use hermod_storage::channel::{RpcRequest, RpcTopic};
use serde_json::Value;

use crate::{
    base::{
        node_id::{hex, parse_hex},
        worker_record,
    },
    context::PlatformContext,
};

/// Another node in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerNode {
    pub id: u64,
    pub name: String,
    pub address: String,
}

/// Returns all other nodes: the Raft members or the workers that share the database, plus remote
/// workers.
pub(crate) async fn all(context: &PlatformContext) -> Vec<PeerNode> {
    let mut members = raft_members(context);
    let is_raft = context.metadata.raft.is_some();
    // Without a membership list, a node that has been silent for a while is considered gone.
    let now_ms = context.store().now_ms();
    let workers = context.registry().workers().await.unwrap_or_default();
    let live = workers
        .into_iter()
        .map(|(_, worker)| worker)
        .filter(|worker| worker.is_alive(now_ms));
    members.extend(live.filter_map(|worker| {
        let id = parse_hex(worker.node.as_deref()?)?;
        let is_remote = worker_record::is_remote(&worker);
        let address = worker.more.get("address").and_then(Value::as_str);
        // A remote worker's gateway can reach it without an address.
        let address = address.or(is_remote.then_some(""))?.to_owned();
        (id != context.owner.node && (is_remote || !is_raft)).then_some(PeerNode {
            id,
            name: worker.name,
            address,
        })
    }));
    members
}

/// Returns the other members of the Raft group, if the store is one.
fn raft_members(context: &PlatformContext) -> Vec<PeerNode> {
    let Some(raft) = &context.metadata.raft else {
        return Vec::new();
    };
    let status = raft.status();
    let others = status
        .members
        .into_iter()
        .filter(|member| member.id != status.id);
    let peers = others.map(|member| PeerNode {
        id: member.id,
        name: member.name,
        address: member.address,
    });
    peers.collect()
}

/// Returns the peer with the given ID.
pub(crate) async fn find(context: &PlatformContext, id: u64) -> Option<PeerNode> {
    // Every forwarded request needs this, so the worker records are read only if necessary.
    let member = raft_members(context).into_iter().find(|peer| peer.id == id);
    match member {
        Some(member) => Some(member),
        None => all(context).await.into_iter().find(|peer| peer.id == id),
    }
}

/// Builds a call to a peer.
pub(crate) fn call(
    context: &PlatformContext,
    peer: &PeerNode,
    topic: RpcTopic,
    body: Bytes,
) -> RpcRequest {
    RpcRequest {
        cluster: context.metadata.cluster(),
        from: context.owner.node,
        to: peer.id,
        topic,
        body,
    }
}

/// Timeout of a request to another node about its own data.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the name of a node, such as a workflow's previous owner, given its ID.
pub(crate) async fn node_name(context: &PlatformContext, node: u64) -> String {
    let id = hex(node);
    let workers = context.registry().workers().await.unwrap_or_default();
    let worker_entry = workers
        .into_iter()
        .find(|(_, worker)| worker.node.as_deref() == Some(&*id));
    worker_entry.map_or(id, |(_, worker)| worker.name)
}
