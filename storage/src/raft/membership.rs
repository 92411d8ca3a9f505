//! Membership changes and leadership transfer.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use openraft::{
    ChangeMembers, ServerState,
    errors::{ChangeMembershipError, ClientWriteError, RaftError as CoreError},
    rt::WatchReceiver as _,
};
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    node::{KnownLeader, RaftNode, TransferPhase},
    probe::PROBE_TIMEOUT,
    rpc::{RaftMembershipRequest, RaftMembershipResponse},
    type_config::{Group, RaftCore, RaftPeer, next_index},
};
use crate::channel::RpcTopic;

/// Maximum number of entries a learner may lag behind when it is promoted to voter.
const LAG_MAX: u64 = 64;
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Handles a request from a member or a joining node.
pub(crate) async fn handle_request(
    node: &Arc<RaftNode>,
    request: RaftMembershipRequest,
    deadline: Instant,
) -> RaftMembershipResponse {
    if request == RaftMembershipRequest::Elect {
        return match node.raft.trigger().elect(false).await {
            Ok(()) => RaftMembershipResponse::Done,
            Err(fatal) => rejected(&fatal),
        };
    }
    if node.leader() != KnownLeader::Local {
        return not_leader(node);
    }
    match request {
        RaftMembershipRequest::Join((id, peer)) => join(node, id, peer, deadline).await,
        RaftMembershipRequest::Remove { name } => remove(node, &name, deadline).await,
        RaftMembershipRequest::Transfer { to } => transfer(node, to.as_deref(), deadline).await,
        RaftMembershipRequest::Elect => RaftMembershipResponse::Done,
    }
}

/// Executes a request locally or forwards it to the leader, retrying until the deadline.
pub(crate) async fn submit_request(
    node: &Arc<RaftNode>,
    request: RaftMembershipRequest,
    deadline: Instant,
) -> RaftMembershipResponse {
    loop {
        let response = match node.leader() {
            KnownLeader::Local => handle_request(node, request.clone(), deadline).await,
            KnownLeader::Remote { id, address } => {
                let remaining = deadline.saturating_duration_since(Instant::now());
                let pending = node.request(id, &address, RpcTopic::Membership, &request, remaining);
                pending
                    .await
                    .unwrap_or_else(|error| busy(&error.to_string()))
            }
            KnownLeader::Unknown => busy("no leader is known"),
        };
        let should_retry = matches!(
            response,
            RaftMembershipResponse::NotLeader { .. } | RaftMembershipResponse::Busy { .. }
        );
        if !should_retry
            || Instant::now() + RETRY_INTERVAL >= deadline
            || node.stop_reason().is_some()
        {
            return response;
        }
        sleep(RETRY_INTERVAL).await;
    }
}

fn not_leader(node: &RaftNode) -> RaftMembershipResponse {
    let address = match node.leader() {
        KnownLeader::Remote { address, .. } => Some(address),
        KnownLeader::Local | KnownLeader::Unknown => None,
    };
    RaftMembershipResponse::NotLeader { address }
}

fn rejected(reason: &dyn std::fmt::Display) -> RaftMembershipResponse {
    RaftMembershipResponse::Refused {
        reason: reason.to_string(),
    }
}

/// Adds a node as a learner, and promotes it to voter once it has caught up. Each repeated request
/// advances the process.
async fn join(
    node: &RaftNode,
    id: u64,
    peer: RaftPeer,
    deadline: Instant,
) -> RaftMembershipResponse {
    let Ok(_membership_guard) = timeout_at(deadline, node.membership_lock.lock()).await else {
        return busy("another membership change is in progress");
    };
    let metrics = node.metrics();
    let members = metrics.membership_config.membership();
    let cluster = node.cluster();
    let joined = |voter| RaftMembershipResponse::Joined { cluster, voter };
    if members.voter_ids().any(|voter| voter == id) {
        return joined(true);
    }
    // A node with a wiped disk has a new ID. Its old ID may have voted, and remains a member until
    // it is removed manually.
    if members
        .nodes()
        .any(|(other, member)| *other != id && member.name == peer.name)
    {
        return RaftMembershipResponse::NameTaken;
    }
    if members.nodes().any(|(other, member)| {
        *other != id && (member.address == peer.address || member.address.is_empty())
    }) {
        return rejected(&format!(
            "address `{}` belongs to another member, or the leader has no address at which it can be reached",
            peer.address
        ));
    }
    if members.get_node(&id).is_none() {
        let added = timeout_at(deadline, node.raft.add_learner(id, peer, false)).await;
        return match change_response(node, added.map(|added| added.map(drop))) {
            RaftMembershipResponse::Done => joined(false),
            other => other,
        };
    }
    let matched = metrics
        .replication
        .as_ref()
        .and_then(|replication| replication.get(&id).copied().flatten());
    let last = metrics.last_log_index.unwrap_or(0);
    if matched.is_none() || next_index(matched.as_ref()) + LAG_MAX < last {
        return joined(false);
    }
    let change = ChangeMembers::AddVoterIds(BTreeSet::from([id]));
    let added = timeout_at(deadline, node.raft.change_membership(change, true)).await;
    match change_response(node, added.map(|added| added.map(drop))) {
        RaftMembershipResponse::Done => joined(true),
        other => other,
    }
}

/// Removes a member.
async fn remove(node: &Arc<RaftNode>, name: &str, deadline: Instant) -> RaftMembershipResponse {
    let metrics = node.metrics();
    let members = metrics.membership_config.membership();
    let Some((&id, _)) = members.nodes().find(|(_, peer)| peer.name == name) else {
        return rejected(&format!("no member is named `{name}`"));
    };
    let is_voter = members.voter_ids().any(|voter| voter == id);
    if is_voter && members.voter_ids().count() == 1 {
        return rejected(&format!("`{name}` is the only voter"));
    }
    if id == node.id {
        // If the leader of a two-node cluster removed itself and crashed, no node could become the
        // leader.
        return match transfer(node, None, deadline).await {
            RaftMembershipResponse::Done => not_leader(node),
            other => other,
        };
    }
    let Ok(_membership_guard) = timeout_at(deadline, node.membership_lock.lock()).await else {
        return busy("another membership change is in progress");
    };
    let ids = BTreeSet::from([id]);
    let change = if is_voter {
        ChangeMembers::RemoveVoters(ids)
    } else {
        ChangeMembers::RemoveNodes(ids)
    };
    let result = timeout_at(deadline, node.raft.change_membership(change, false)).await;
    let result = change_response(node, result.map(|result| result.map(drop)));
    if result == RaftMembershipResponse::Done {
        tracing::info!(name, id, "a member was removed");
    }
    result
}

type MembershipChangeResult = Result<(), CoreError<Group, ClientWriteError<Group>>>;

fn change_response(
    node: &RaftNode,
    result: Result<MembershipChangeResult, tokio::time::error::Elapsed>,
) -> RaftMembershipResponse {
    match result {
        Ok(Ok(())) => RaftMembershipResponse::Done,
        Ok(Err(CoreError::APIError(
            ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
        ))) => not_leader(node),
        Ok(Err(CoreError::APIError(ClientWriteError::ChangeMembershipError(
            error @ (ChangeMembershipError::InProgress(_)
            | ChangeMembershipError::UncommittedLeaderLog(_)),
        )))) => busy(&error.to_string()),
        Ok(Err(CoreError::APIError(error))) => rejected(&error),
        Ok(Err(CoreError::Fatal(fatal))) => {
            node.fail(&fatal.to_string());
            rejected(&fatal)
        }
        Err(_) => busy("the change has not been committed yet"),
    }
}

fn busy(reason: &str) -> RaftMembershipResponse {
    RaftMembershipResponse::Busy {
        reason: reason.into(),
    }
}

/// Transfers leadership manually: stops heartbeats and, once the leader lease has expired on the
/// followers, asks the most up-to-date one to start an election.
pub(crate) async fn transfer(
    node: &Arc<RaftNode>,
    to: Option<&str>,
    deadline: Instant,
) -> RaftMembershipResponse {
    let Ok(_membership_guard) = timeout_at(deadline, node.membership_lock.lock()).await else {
        return busy("another membership change is in progress");
    };
    let metrics = node.metrics();
    if metrics.state != ServerState::Leader {
        return not_leader(node);
    }
    let members = metrics.membership_config.membership();
    if let Some(name) = to
        && members
            .get_node(&node.id)
            .is_some_and(|member| member.name == name)
    {
        return RaftMembershipResponse::Done;
    }
    let replication = metrics.replication.clone().unwrap_or_default();
    let best = members
        .voter_ids()
        .filter(|id| *id != node.id)
        .filter_map(|id| Some((id, members.get_node(&id)?)))
        .filter(|(_, peer)| to.is_none_or(|name| peer.name == name))
        .max_by_key(|(id, _)| {
            let is_silent = node
                .last_seen
                .age(*id)
                .is_none_or(|age| age > node.options.timings.election_max);
            (!is_silent, replication.get(id).copied().flatten())
        });
    let Some((id, peer)) = best else {
        return rejected(&"there is no other voter with that name");
    };
    pass_leadership(node, id, peer, deadline).await
}

async fn pass_leadership(
    node: &RaftNode,
    id: u64,
    peer: &RaftPeer,
    deadline: Instant,
) -> RaftMembershipResponse {
    let _pause_guard = LeaderPauseGuard::new(node);
    let timings = &node.options.timings;
    let time_limit = timings.election_max * 3 + node.log.sync_times().expected() * 6;

    // The successor cannot win without the entries that are still on their way through the disks.
    let mut metrics = node.raft.metrics();
    let caught_up = metrics.wait_until(|metrics| {
        metrics
            .replication
            .as_ref()
            .is_none_or(|matched| matched.get(&id) == Some(&node.log.last_log_id()))
    });
    drop(timeout_at(deadline.min(Instant::now() + time_limit / 3), caught_up).await);

    // The followers stay loyal to a silent leader for this long.
    node.transfer.send_replace(Some(TransferPhase::Yielding));
    sleep(timings.election_min + RETRY_INTERVAL).await;

    // If an election has begun meanwhile, a second one would only disturb it.
    if node.leader() == KnownLeader::Local {
        let pending = node.request::<_, RaftMembershipResponse>(
            id,
            &peer.address,
            RpcTopic::Membership,
            &RaftMembershipRequest::Elect,
            PROBE_TIMEOUT,
        );
        if let Err(error) = pending.await {
            return busy(&error.to_string());
        }
    }

    let election_deadline = deadline.min(Instant::now() + time_limit);
    let new_leader = metrics.wait_until(|metrics| {
        metrics
            .current_leader
            .is_some_and(|leader| leader != node.id)
    });
    match timeout_at(election_deadline, new_leader).await {
        Ok(Ok(_)) => RaftMembershipResponse::Done,
        Ok(Err(_)) | Err(_) => busy("no other member was elected"),
    }
}

/// Pauses proposals until dropped.
struct LeaderPauseGuard<'a> {
    node: &'a RaftNode,
}

impl<'a> LeaderPauseGuard<'a> {
    fn new(node: &'a RaftNode) -> Self {
        node.transfer.send_replace(Some(TransferPhase::Draining));
        Self { node }
    }
}

impl Drop for LeaderPauseGuard<'_> {
    fn drop(&mut self) {
        self.node.transfer.send_replace(None);
    }
}

/// Changes the name or address of a cluster's only member.
pub(crate) async fn update_sole_member(
    raft: &RaftCore,
    id: u64,
    peer: RaftPeer,
) -> MembershipChangeResult {
    let change = ChangeMembers::SetNodes([(id, peer)].into());
    raft.change_membership(change, true).await.map(drop)
}
