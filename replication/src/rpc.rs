//! The messages that replicas send each other, and the client that sends them.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_storage::channel::{RpcChannel, RpcError, RpcRequest, RpcTopic};
use hermod_storage::internal::{HistoryClaim, ReplicaHistory};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    codec,
    files::SegmentChunk,
    state::GroupState,
    sync::lock,
    timing::PROBE_TIMEOUT,
    type_config::{GroupId, GroupLogId, GroupMember, GroupTypes, GroupVote},
};

/// Where a node can be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    /// The ID of the cluster.
    pub cluster: u64,
    /// The node's `host:port`.
    pub address: String,
}

/// Looks up the nodes of the cluster.
pub trait NodeDirectory: Send + Sync + 'static {
    /// Returns a node's address, or `None` if it is not a member of the cluster.
    fn address(&self, node: u64) -> Option<NodeAddress>;

    /// Returns the IDs of all members of the cluster. Without them, a damaged replica is not
    /// rebuilt, and a removed one keeps its files.
    fn nodes(&self) -> Vec<u64> {
        Vec::new()
    }
}

/// A request to one replica of one group.
#[derive(Serialize, Deserialize)]
pub(crate) struct GroupRequest {
    pub(crate) group: GroupId,
    pub(crate) replica: u64,
    pub(crate) message: GroupMessage,
    /// The sender's history. A replica whose own conflicts with it answers nothing but a probe.
    #[serde(deserialize_with = "codec::trailing")]
    pub(crate) claim: Option<HistoryClaim>,
}

/// Variants are encoded by index, so their order must not change.
#[derive(Serialize, Deserialize)]
pub(crate) enum GroupMessage {
    /// Returns an [`AppendResponse`].
    Append(AppendEntriesRequest<GroupTypes>),
    /// Returns a `VoteResponse`.
    Vote(VoteRequest<u64>),
    /// Returns a [`ProbeResponse`].
    Probe,
    /// Sent by a leader that hands over: start an election now.
    Elect,
    /// Returns the segments of this snapshot that the replica lacks.
    MissingSegments(GroupState),
    Chunk(SegmentChunk),
    /// Returns a `SnapshotResponse`.
    Install {
        vote: GroupVote,
        state: GroupState,
    },
    /// Returns the `PaddedBytes` in a range.
    Read(SegmentRange),
    /// Returns whether the replica confirms this leader, without waiting for its disk.
    Keepalive(GroupVote),
    /// Returns a `ReplicaReport` for each of the node's running replicas, whichever is addressed.
    Survey,
    /// Returns the replica's latest checkpoint, and its vote.
    Checkpoint,
}

/// Part of a segment that a replica needs for a repair.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct SegmentRange {
    /// The index after the last entry that the replica must have applied.
    pub(crate) applied: u64,
    pub(crate) segment: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: usize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct AppendResponse {
    pub(crate) result: AppendEntriesResponse<u64>,
    /// Free space on the follower's disk, less its headroom.
    pub(crate) available_bytes: u64,
    /// How long the follower's recent syncs took.
    pub(crate) sync_time: Duration,
}

/// A replica's view of its group.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the wire format can only be extended"
)]
pub(crate) struct ProbeResponse {
    /// Whether it leads with a quorum, or has recently heard from a leader.
    pub(crate) has_leader: bool,
    /// Whether it leads with a quorum.
    pub(crate) is_leader: bool,
    pub(crate) last_log: Option<GroupLogId>,
    /// Whether it lacks entries that it may once have confirmed.
    #[serde(deserialize_with = "codec::trailing")]
    pub(crate) is_rebuilding: bool,
    /// Whether its history conflicts with the sender's.
    #[serde(deserialize_with = "codec::trailing")]
    pub(crate) is_conflicting: bool,
    /// Whether it is out of disk space.
    #[serde(deserialize_with = "codec::trailing")]
    pub(crate) is_full: bool,
}

/// Sends requests to the replicas of one group.
#[derive(Clone)]
pub(crate) struct GroupClient {
    pub(crate) group: GroupId,
    pub(crate) local: GroupMember,
    pub(crate) channel: Arc<dyn RpcChannel>,
    pub(crate) directory: Arc<dyn NodeDirectory>,
    /// Empty unless the local replica is running.
    pub(crate) history: Arc<Mutex<ReplicaHistory>>,
}

impl GroupClient {
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        to: GroupMember,
        message: GroupMessage,
        timeout: Duration,
    ) -> Result<T, RpcError> {
        let claim = lock(&self.history).claim(None);
        self.call_with_claim(to, message, Some(claim), timeout)
            .await
    }

    pub(crate) async fn call_with_claim<T: DeserializeOwned>(
        &self,
        to: GroupMember,
        message: GroupMessage,
        claim: Option<HistoryClaim>,
        timeout: Duration,
    ) -> Result<T, RpcError> {
        let Some(NodeAddress { cluster, address }) = self.directory.address(to.node) else {
            return Err(RpcError::Unreachable {
                address: format!("{:016x}", to.node),
                reason: "the node is not a member of the cluster".to_owned(),
            });
        };
        let unknown = |reason: String| RpcError::Unknown {
            address: address.clone(),
            reason,
        };
        // The two topics use separate connections, so a transfer does not delay heartbeats.
        let topic = match message {
            GroupMessage::Chunk(_) | GroupMessage::Read(_) => RpcTopic::RaftSnapshot,
            _ => RpcTopic::RaftAppend,
        };
        let body = codec::encode(&GroupRequest {
            group: self.group,
            replica: to.replica,
            message,
            claim,
        });
        let request = RpcRequest {
            cluster,
            from: self.local.node,
            to: to.node,
            topic,
            body: body.map_err(|error| unknown(error.to_string()))?.into(),
        };
        let response = tokio::time::timeout(timeout, self.channel.call(&address, request, timeout));
        let response = response
            .await
            .map_err(|error| unknown(error.to_string()))??;
        codec::decode(&response).map_err(|error| unknown(error.to_string()))
    }

    pub(crate) async fn probe(&self, to: GroupMember) -> Result<ProbeResponse, RpcError> {
        self.call(to, GroupMessage::Probe, PROBE_TIMEOUT).await
    }
}
