//! The store's part in [elections](crate::election): keepalives and pre-votes. Neither waits for a
//! disk (I14).

use std::{io, sync::Arc, time::Duration};

use openraft::rt::WatchReceiver as _;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    APPEND_TIMEOUT, RaftStore,
    node::{RaftNode, TransferPhase},
    probe::{self, PROBE_TIMEOUT, ProbeRequest},
    rpc::RaftPingResult,
    state_machine::MetadataStateMachine,
    type_config::{Group, RaftCore, RaftPeer, RaftVote},
};
use crate::{
    channel::{RpcError, RpcTopic},
    election::{ElectionOptions, Elector, Stance, Strain, SyncTimes, hold_elections},
};

/// The body of a ping that concerns elections.
#[derive(Serialize, Deserialize)]
pub(super) enum LivenessRequest {
    /// A [probe](ProbeRequest) starts with 0 or 1, so those two variant indexes are not used.
    Reserved0,
    Reserved1,
    /// Answered with the recipient's stance.
    PreVote,
    /// Answered with whether the recipient follows the leader that has this vote.
    Keepalive(RaftVote),
}

/// Returns how starved of CPU a member and its peers are.
pub fn strain(store: &RaftStore) -> Arc<Strain> {
    Arc::clone(&store.node.strain)
}

/// Holds elections until the member stops.
pub(super) async fn run(node: Arc<RaftNode>, has_restarted: bool) {
    let options = ElectionOptions {
        timeout: node.options.timings.election_min,
        tie_breaker: 0,
        is_first_leader: false,
        has_restarted,
    };
    tokio::select! {
        // An error means that the core has stopped, which is reported elsewhere.
        _ = hold_elections(&*node, options) => {}
        never = node.strain.measure(), if node.options.address.is_some() => match never {},
        () = node.cancel.cancelled() => {}
    }
}

impl RaftNode {
    pub(super) fn answer_pre_vote(&self) -> Stance {
        let is_leading = self.leads_with_quorum() && !self.is_yielding();
        let is_following = self.leader_silence()
            <= self.options.timings.election_min + self.strain.allowance() / 2;
        if is_leading || is_following || self.is_disk_hung() {
            Stance::Opposed
        } else {
            Stance::Leaderless(self.log.last_log_id())
        }
    }

    pub(super) fn answer_keepalive(&self, leader: RaftVote) -> bool {
        let is_following =
            self.metrics().vote.leader_id == leader.leader_id && !self.is_disk_hung();
        if is_following {
            self.last_seen.record(leader.leader_id.node_id);
        }
        is_following
    }

    /// Returns the time since this member heard from the one that it has voted for.
    fn leader_silence(&self) -> Duration {
        let leader = self.raft.metrics().borrow_watched().vote.leader_id.node_id;
        self.last_seen.age(leader).unwrap_or(Duration::MAX)
    }

    pub(super) fn is_disk_hung(&self) -> bool {
        self.log.sync_times().is_hung()
    }

    async fn send_ping<Q: Serialize, A: DeserializeOwned>(
        &self,
        to: u64,
        peer: &RaftPeer,
        request: &Q,
    ) -> Result<A, RpcError> {
        let timeout = PROBE_TIMEOUT + self.strain.allowance();
        self.request(to, &peer.address, RpcTopic::Ping, request, timeout)
            .await
    }
}

impl Elector for RaftNode {
    type Peer = RaftPeer;
    type Config = Group;
    type Machine = MetadataStateMachine;

    fn raft(&self) -> &RaftCore {
        &self.raft
    }

    fn sync_times(&self) -> &SyncTimes {
        self.log.sync_times()
    }

    fn heartbeat_interval(&self) -> Duration {
        self.strain.pace(self.options.timings.heartbeat)
    }

    fn is_yielding(&self) -> bool {
        *self.transfer.borrow() == Some(TransferPhase::Yielding) || self.is_disk_hung()
    }

    fn is_leader_overdue(&self) -> bool {
        self.leader_silence() >= self.options.timings.election_min * 2 + self.strain.allowance()
    }

    async fn own_stance(&self) -> io::Result<Stance> {
        if self.log.is_rebuilding() {
            return Ok(Stance::Opposed);
        }
        Ok(Stance::Leaderless(self.log.last_log_id()))
    }

    async fn ask(&self, voter: u64, peer: &RaftPeer) -> Option<Stance> {
        let request = LivenessRequest::PreVote;
        match self.send_ping(voter, peer, &request).await {
            Err(error) if probe::is_unsupported(&error) => {}
            stance => return stance.ok(),
        }

        // A member before 0.4.0 says only whether it leads.
        let limit = self.options.timings.heartbeat;
        let responses = probe::all_within(self, &ProbeRequest::default(), limit).await;
        if responses.iter().any(|(_, response)| response.is_leader) {
            Some(Stance::Opposed)
        } else {
            Some(Stance::Leaderless(None))
        }
    }

    async fn keep_alive(&self, follower: u64, peer: RaftPeer) {
        let timings = &self.options.timings;
        let silence = self.last_seen.age(follower).unwrap_or(Duration::MAX);
        let allowance = self.strain.allowance();
        if silence < timings.heartbeat * 2 + allowance / 2 {
            return;
        }

        // A leader that cannot replicate is replaced, whatever the cause.
        if self
            .last_replicated
            .age(follower)
            .is_none_or(|age| age > APPEND_TIMEOUT)
        {
            return;
        }

        // A leader that can send but not receive must not keep the others from electing a new one.
        if silence > timings.election_min + allowance {
            let ping = self.send_ping::<_, RaftPingResult>(follower, &peer, &());
            if ping.await.is_err() {
                return;
            }
        }

        let vote = self.metrics().vote;
        if vote.leader_id.node_id != self.id {
            return;
        }
        let request = LivenessRequest::Keepalive(vote);
        if self.send_ping(follower, &peer, &request).await == Ok(true) {
            self.last_seen.record(follower);
        }
    }
}
