//! Asks all nodes about their replicas, for a replica that cannot rely on its own membership.

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::{
    replica::Replica,
    rpc::{GroupClient, GroupMessage},
    timing::PROBE_TIMEOUT,
    type_config::{GroupId, GroupLogId, GroupMember, GroupVote, members, quorum_value},
};

/// The state of a running replica.
#[derive(Serialize, Deserialize)]
pub(crate) struct ReplicaReport {
    pub(crate) group: GroupId,
    pub(crate) member: GroupMember,
    pub(crate) vote: GroupVote,
    pub(crate) applied: Option<GroupLogId>,
    /// The voters and learners, as far as it knows.
    pub(crate) members: Vec<GroupMember>,
    /// Whether it leads under a committed membership, with a quorum that excludes the calling node.
    pub(crate) leads_without_caller: bool,
}

pub(crate) fn report(replica: &Replica, calling_node: u64) -> ReplicaReport {
    let (metrics, liveness) = (replica.metrics(), &replica.liveness);
    let membership = metrics.membership_config.membership();
    let is_available = |voter: u64| {
        let host = membership.get_node(&voter);
        host.is_some_and(|host| host.node != calling_node)
            && (voter == metrics.id || liveness.is_following(voter, metrics.vote))
    };
    ReplicaReport {
        group: replica.client.group,
        member: replica.client.local,
        vote: metrics.vote,
        applied: metrics.last_applied,
        members: members(membership).collect(),
        leads_without_caller: liveness.holds_lease(&metrics)
            && *metrics.membership_config.log_id() <= metrics.last_applied
            && quorum_value(membership, is_available) == Some(true),
    }
}

/// Returns the reports of all groups from the other nodes that respond.
pub(crate) async fn all_groups(client: &GroupClient) -> Vec<ReplicaReport> {
    let mut nodes = client.directory.nodes();
    nodes.retain(|node| *node != client.local.node);
    let calls = nodes.into_iter().map(|node| {
        let to = GroupMember { replica: 0, node };
        client.call::<Vec<ReplicaReport>>(to, GroupMessage::Survey, PROBE_TIMEOUT)
    });
    let responses = join_all(calls).await;
    responses.into_iter().flatten().flatten().collect()
}

/// Returns the reports of the client's group from the other nodes that respond.
pub(crate) async fn own_group(client: &GroupClient) -> Vec<ReplicaReport> {
    let mut reports = all_groups(client).await;
    reports.retain(|report| report.group == client.group);
    reports
}
