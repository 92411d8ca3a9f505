//! Applies the [defenses against a disk that was set back](crate::rollback) to a member.

use std::{sync::Arc, time::Duration};

use openraft::{raft::AppendEntriesRequest, rt::WatchReceiver as _};
use tokio::time::{sleep, timeout};

use super::{
    RaftError, RaftStore,
    error::io_at,
    kept_copy,
    node::{KnownLeader, RaftNode},
    probe::{self, PROBE_TIMEOUT, ProbeRequest, ProbeResponse},
    type_config::Group,
};
use crate::rollback::HistoryClaim;

/// Interval between writes of the commit position.
const INTERVAL: Duration = Duration::from_millis(100);

const REPLACED_REASON: &str = "the cluster has lost metadata changes that this node had committed, \
    because another node's disk was set back. Start this node again, and it will keep a copy of \
    them and rejoin";

/// Returns the IDs of the members that lack entries which they may once have confirmed. The
/// cluster cannot rely on them until they have caught up.
pub async fn rebuilding_members(store: &RaftStore) -> Vec<u64> {
    let node = &store.node;
    probe::all(node, &ProbeRequest::default())
        .await
        .into_iter()
        .filter_map(|(id, response)| response.is_rebuilding.then_some(id))
        .chain(node.log.is_rebuilding().then_some(node.id))
        .collect()
}

/// If this member leads, returns the IDs of those that hold committed entries which it lacks.
pub fn conflicting_members(store: &RaftStore) -> Vec<u64> {
    if !store.node.leads_with_quorum() {
        return Vec::new();
    }
    store
        .node
        .comparisons
        .conflicting(store.node.metrics().vote)
}

impl RaftNode {
    pub(super) fn leads_with_quorum(&self) -> bool {
        self.leader() == KnownLeader::Local
            && self.quorum_age(&self.metrics())
                < self.options.timings.election_max + self.strain.allowance()
    }
}

pub(super) async fn answer_probe(node: &RaftNode, request: ProbeRequest) -> ProbeResponse {
    let conflicting = request.claim.filter(|claim| node.log.conflicts_with(claim));
    if let Some(claim) = &conflicting
        && request.is_leader
    {
        // Everything on this node has seen the replaced state, so it cannot be swapped in place.
        match give_way(node, claim).await {
            Ok(true) => node.fail(REPLACED_REASON),
            Ok(false) => {}
            Err(error) => node.fail(&error.to_string()),
        }
    }

    ProbeResponse {
        store_ms: node.synchronized_ms(),
        is_leader: node.leads_with_quorum(),
        is_rebuilding: node.log.is_rebuilding(),
        conflict: conflicting.map(|_| node.log.claim(None)),
    }
}

/// Compares a starting member's history with the leader's, if there is one. Returns whether the
/// store must be opened again, which sets its files aside.
pub(super) async fn is_replaced(node: &RaftNode) -> Result<bool, RaftError> {
    // The metrics are empty until the core's first iteration.
    let mut metrics = node.raft.metrics();
    let reported = metrics.wait_until(|metrics| metrics.last_log_index.is_some());
    drop(timeout(PROBE_TIMEOUT, reported).await);

    let request = ProbeRequest {
        claim: Some(node.log.claim(None)),
        is_leader: false,
    };
    let conflict = probe::all(node, &request)
        .await
        .into_iter()
        .find_map(|(_, response)| response.conflict.filter(|_| response.is_leader));
    match conflict {
        Some(claim) => give_way(node, &claim).await,
        None => Ok(false),
    }
}

/// Arranges for this member to adopt a leader's history at its next start.
async fn give_way(node: &RaftNode, leader: &HistoryClaim) -> Result<bool, RaftError> {
    let Some(floor) = leader.committed.last() else {
        return Ok(false);
    };
    let dir = node.options.dir.clone();
    let vote = node.metrics().vote;

    tokio::task::spawn_blocking(move || kept_copy::request(&dir, vote, floor))
        .await
        .unwrap_or_else(|error| Err(error.into()))
        .map_err(io_at(&node.options.dir))?;
    Ok(true)
}

/// Raises the vote floor if a leader expects committed entries that this member lacks (I1).
pub(super) async fn check_append(
    node: &RaftNode,
    request: &AppendEntriesRequest<Group>,
) -> Result<(), RaftError> {
    let last = node.log.last_log_id();
    if request.prev_log_id > last && request.leader_commit > last.max(node.log.vote_floor()) {
        let ticket = node.log.raise_vote_floor(request.leader_commit)?;
        ticket.await.map_err(RaftError::Append)?;
    }
    Ok(())
}

/// Keeps this member's commit position on disk.
pub(super) async fn run(node: Arc<RaftNode>) {
    let maintain = async {
        loop {
            node.log.flush_urgent_commit();
            // On a slow disk, entries must rarely find this sync in their way (I14).
            sleep(INTERVAL + node.log.sync_times().typical() * 10).await;
        }
    };
    node.cancel.run_until_cancelled::<_>(maintain).await;
}
