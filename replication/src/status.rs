//! The status of a group, gathered from all of its replicas.

use futures_util::future::join_all;

use crate::{
    replica::Replica,
    sync::lock,
    type_config::{GroupMember, is_voter, members, next_index, quorum_value},
};

/// The status of a buffer group, as seen from one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupStatus {
    /// The current Raft term, which increases with every election.
    pub term: u64,
    /// Whether a majority of the voters responded.
    pub has_quorum: bool,
    /// The replicas. Empty if this node has never been one of them.
    pub replicas: Vec<ReplicaStatus>,
    /// The self-healing of this node's replica.
    pub repairs: RepairStats,
}

/// The self-healing of one replica since its node started (I6).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RepairStats {
    /// How many times the scrub has verified a segment.
    pub scrubbed_segments: u64,
    /// How many damaged segments were replaced with another replica's copy.
    pub repaired_segments: u64,
    /// How many segments the scrub currently knows to be damaged, and could not repair.
    pub damaged_segments: u64,
    /// How many times the replica was rebuilt, after losing a segment, its checkpoint or its Raft
    /// log.
    pub rebuilds: u64,
}

/// The status of one replica.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReplicaStatus {
    /// The replica and its node.
    pub member: GroupMember,
    /// Whether it counts toward the quorum. A replica that is new, or whose disk may have been set
    /// back, does not until it has caught up.
    pub is_voter: bool,
    /// Whether it leads the group and has a quorum.
    pub is_leader: bool,
    /// Whether it is out of disk space, so that it cannot complete a quorum for new messages.
    pub is_full: bool,
    /// How many entries it is behind the most advanced replica; `None` if it did not respond.
    pub lag: Option<u64>,
}

/// Asks every member of the group for its state.
pub(crate) async fn gather(replica: &Replica) -> GroupStatus {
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
