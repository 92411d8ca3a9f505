//! Describes the cluster from the best-informed node: the leader hears from every member, a
//! follower only from the leader.

use std::time::Duration;

use futures_util::future::join_all;
use hermod_api::platform::{ClusterMemberInfo, ClusterOverview};
use hermod_storage::{RaftStore, StoreRole, registry::WorkerRecord};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    peers,
    rpc::{self, NodeRuntimeRequest},
};
use crate::{
    base::{
        node_id::{hex, parse_hex},
        worker_record,
    },
    context::PlatformContext,
};

/// A voter that has been silent for this long counts as down. The web UI uses the same threshold.
const SILENCE_MAX: Duration = ClusterOverview::HEARD_MAX;

/// How long a member may take to respond before it counts as unreachable.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the leader's view of the cluster if the leader responds, and otherwise this node's.
pub(crate) async fn cluster(context: &PlatformContext) -> ClusterOverview {
    let Some(raft) = &context.metadata.raft else {
        return local_view(context).await;
    };
    let leader = raft.status().leader;
    let mut cluster = if leader == Some(raft.id()) {
        local_view(context).await
    } else if let Some(leader) = leader
        && let Some(cluster) = fetch_view(context, leader).await
        && is_led_by(&cluster, leader)
    {
        ClusterOverview {
            node: context.name.clone(),
            ..cluster
        }
    } else {
        poll_members(context).await
    };
    // Raft notices a lost majority only after its election timeout.
    if !cluster.has_responsive_quorum() {
        (cluster.writable, cluster.survives) = (false, 0);
    }
    cluster
}

fn is_led_by(cluster: &ClusterOverview, node: u64) -> bool {
    let is_leader = |member: &ClusterMemberInfo| member.role == "leader" && member.id == hex(node);
    cluster.members.iter().any(is_leader)
}

async fn fetch_view(context: &PlatformContext, node: u64) -> Option<ClusterOverview> {
    let peer = peers::find(context, node).await?;
    let response = timeout(
        RESPONSE_TIMEOUT,
        rpc::call_peer(context, &peer, NodeRuntimeRequest::Cluster),
    );
    response.await.ok()?.ok()
}

/// Polls every member. Followers do not hear from each other, so without a leader this is the only
/// way to tell an election from a lost quorum.
async fn poll_members(context: &PlatformContext) -> ClusterOverview {
    let mut cluster = local_view(context).await;
    let polls = cluster.members.iter_mut().map(|member| async move {
        let Some(node) = parse_hex(&member.id).filter(|node| *node != context.owner.node) else {
            return;
        };
        member.heard_ms_ago = match fetch_view(context, node).await {
            Some(_) => Some(0),
            None => member
                .heard_ms_ago
                .filter(|ago| Duration::from_millis(*ago) >= SILENCE_MAX),
        };
    });
    join_all(polls.collect::<Vec<_>>()).await;
    cluster
}

/// Returns this node's view of the cluster.
pub(crate) async fn local_view(context: &PlatformContext) -> ClusterOverview {
    let writable = context.store().health().writable;
    let workers = context.registry().workers().await.unwrap_or_default();
    let workers: Vec<WorkerRecord> = workers.into_iter().map(|(_, worker)| worker).collect();
    let (leader, term, tolerated_failures, members) = match &context.metadata.raft {
        Some(raft) => raft_membership(raft, &workers),
        None => (None, None, 0, database_membership(context, &workers)),
    };
    ClusterOverview {
        node: context.name.clone(),
        leader,
        term,
        writable,
        survives: tolerated_failures,
        members,
    }
}

type MembershipView = (Option<String>, Option<u64>, u32, Vec<ClusterMemberInfo>);

fn raft_membership(raft: &RaftStore, workers: &[WorkerRecord]) -> MembershipView {
    let status = raft.status();
    let leader = status.members.iter().find(|member| member.leader);
    let leader = leader.map(|leader| leader.name.clone());
    let voters = status.members.iter().filter(|member| member.voter);
    let is_responsive = |member: &&hermod_storage::RaftMemberStatus| {
        member.silent.is_some_and(|silence| silence < SILENCE_MAX)
    };
    // Only members known to be up count toward fault tolerance.
    let responsive = voters.clone().filter(is_responsive).count();
    let tolerated_failures = responsive.saturating_sub(voters.count() / 2 + 1);
    let members = status.members.iter().map(|member| {
        let id = hex(member.id);
        let worker = workers
            .iter()
            .find(|worker| worker.node.as_deref() == Some(&*id));
        ClusterMemberInfo {
            version: worker.and_then(|worker| string_field(worker, "version")),
            disk: worker.and_then(worker_record::disk),
            role: role(member, status.id, status.role).to_owned(),
            name: member.name.clone(),
            address: member.address.clone(),
            voter: member.voter,
            heard_ms_ago: member.silent.map(|silence| silence.as_millis() as u64),
            id,
        }
    });
    let tolerated_failures = u32::try_from(tolerated_failures).unwrap_or(0);
    (
        leader,
        Some(status.term),
        tolerated_failures,
        members.collect(),
    )
}

/// Lists the nodes that share a database. Their fault tolerance depends on the database.
fn database_membership(
    context: &PlatformContext,
    workers: &[WorkerRecord],
) -> Vec<ClusterMemberInfo> {
    let now_ms = context.store().now_ms();
    let members = workers.iter().filter_map(|worker| {
        Some(ClusterMemberInfo {
            name: worker.name.clone(),
            id: worker.node.clone()?,
            address: string_field(worker, "address").unwrap_or_default(),
            role: "client".to_owned(),
            voter: false,
            heard_ms_ago: worker.seen_ms.map(|seen_ms| now_ms.saturating_sub(seen_ms)),
            version: string_field(worker, "version"),
            disk: worker_record::disk(worker),
        })
    });
    members.collect()
}

fn string_field(worker: &WorkerRecord, name: &str) -> Option<String> {
    let value = worker.more.get(name).and_then(Value::as_str);
    value.map(str::to_owned)
}

fn role(
    member: &hermod_storage::RaftMemberStatus,
    own_id: u64,
    own_role: StoreRole,
) -> &'static str {
    match (member.leader, member.voter) {
        (true, _) => "leader",
        (_, false) => "learner",
        _ if member.id == own_id && own_role == StoreRole::Candidate => "candidate",
        _ => "follower",
    }
}

/// Returns whether a worker's node has not been removed from the cluster.
pub(crate) fn is_member(context: &PlatformContext, worker: &WorkerRecord) -> bool {
    let node = worker.node.as_deref().and_then(parse_hex);
    let membership = context.metadata.raft.as_ref().zip(node);
    worker_record::is_remote(worker)
        || membership.is_none_or(|(raft, node)| raft.member_address(node).is_some())
}
