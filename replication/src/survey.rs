//! Asks all nodes about their replicas, for a replica that cannot rely on its own membership.

use futures_util::future::join_all;

use crate::{
    replica::Replica,
    rpc::{GroupClient, ReplicaReport},
    type_config::{members, quorum_value},
};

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
    let calls = nodes.into_iter().map(|node| client.survey(node));
    let responses = join_all(calls).await;
    responses.into_iter().flatten().flatten().collect()
}

/// Returns the reports of the client's group from the other nodes that respond.
pub(crate) async fn own_group(client: &GroupClient) -> Vec<ReplicaReport> {
    let mut reports = all_groups(client).await;
    reports.retain(|report| report.group == client.group);
    reports
}
