//! Gathers the status of a group from all of its replicas.

use futures_util::future::join_all;

use crate::{
    replica::Replica,
    status::{GroupStatus, ReplicaStatus},
    sync::lock,
    type_config::{is_voter, members, next_index, quorum_value},
};

/// Asks every member of the group for its state.
pub(super) async fn gather(replica: &Replica) -> GroupStatus {
    let metrics = replica.metrics();
    let membership = metrics.membership_config.membership();
    let probes = members(membership).map(|member| async move {
        let response = if member == replica.client.local {
            replica.probe().await.ok()
        } else {
            replica.client.probe(member).await.ok()
        };
        (member, response.filter(|response| !response.is_conflicting))
    });
    let responses = join_all(probes).await;
    let last_logs = responses
        .iter()
        .filter_map(|(_, response)| response.as_ref()?.last_log);
    let end = next_index(last_logs.max());
    let replicas: Vec<_> = responses
        .into_iter()
        .map(|(member, response)| ReplicaStatus {
            member,
            is_voter: is_voter(membership, member.replica)
                && !response.is_some_and(|response| response.is_rebuilding),
            is_leader: response.is_some_and(|response| response.is_leader),
            is_full: response.is_some_and(|response| response.is_full),
            lag: response.map(|response| end.saturating_sub(next_index(response.last_log))),
        })
        .collect();
    let responded = |voter: u64| {
        let mut statuses = replicas.iter();
        statuses.any(|status| status.member.replica == voter && status.lag.is_some())
    };
    GroupStatus {
        term: metrics.current_term,
        has_quorum: quorum_value(membership, responded) == Some(true),
        replicas,
        repairs: *lock(&replica.repairs),
    }
}
