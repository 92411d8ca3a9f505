//! The client with which replicas call each other.

mod message;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_storage::channel::{RpcChannel, RpcError, RpcRequest, RpcTopic};
use hermod_storage::internal::{HistoryClaim, ReplicaHistory, Strain};

use crate::{
    codec,
    sync::lock,
    timing::PROBE_TIMEOUT,
    type_config::{GroupId, GroupMember},
};
pub(crate) use message::{
    AppendResponse, Elect, GroupMessage, GroupRequest, GroupRpc, Install, Keepalive,
    KeepaliveResponse, LatestCheckpoint, MissingSegments, PipelinedAppend, Probe, ProbeResponse,
    Recipient, ReplicaReport, SegmentRange, Survey,
};

/// A smaller payload is copied, because what follows it would take a write to the socket of its own.
const SHARED_BYTES_MIN: usize = 64 << 10;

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

/// Sends requests to the replicas of one group.
#[derive(Clone)]
pub(crate) struct GroupClient {
    pub(crate) group: GroupId,
    pub(crate) local: GroupMember,
    pub(crate) channel: Arc<dyn RpcChannel>,
    pub(crate) directory: Arc<dyn NodeDirectory>,
    /// Empty unless the local replica is running.
    pub(crate) history: Arc<Mutex<ReplicaHistory>>,
    pub(crate) strain: Arc<Strain>,
}

impl GroupClient {
    pub(crate) async fn call<R: GroupRpc>(
        &self,
        to: GroupMember,
        request: R,
        timeout: Duration,
    ) -> Result<R::Response, RpcError> {
        let claim = lock(&self.history).claim(None);
        self.call_with_claim(to, request, Some(claim), timeout)
            .await
    }

    pub(crate) async fn call_with_claim<R: GroupRpc>(
        &self,
        to: GroupMember,
        request: R,
        claim: Option<HistoryClaim>,
        timeout: Duration,
    ) -> Result<R::Response, RpcError> {
        let recipient = Recipient::Replica(to.replica);
        self.send(to.node, recipient, request, claim, timeout).await
    }

    pub(crate) async fn probe(&self, to: GroupMember) -> Result<ProbeResponse, RpcError> {
        self.call(to, Probe, PROBE_TIMEOUT).await
    }

    pub(crate) async fn survey(&self, node: u64) -> Result<Vec<ReplicaReport>, RpcError> {
        let claim = lock(&self.history).claim(None);
        self.send(node, Recipient::Host, Survey, Some(claim), PROBE_TIMEOUT)
            .await
    }

    async fn send<R: GroupRpc>(
        &self,
        node: u64,
        recipient: Recipient,
        request: R,
        claim: Option<HistoryClaim>,
        timeout: Duration,
    ) -> Result<R::Response, RpcError> {
        let Some(NodeAddress { cluster, address }) = self.directory.address(node) else {
            return Err(RpcError::Unreachable {
                address: format!("{node:016x}"),
                reason: "the node is not a member of the cluster".to_owned(),
            });
        };
        let unknown = |reason: String| RpcError::Unknown {
            address: address.clone(),
            reason,
        };

        let message: GroupMessage = request.into();
        // The two topics use separate connections, so a transfer does not delay heartbeats.
        let topic = match message {
            GroupMessage::Chunk(_) | GroupMessage::Read(_) => RpcTopic::RaftSnapshot,
            _ => RpcTopic::RaftAppend,
        };
        let body = GroupRequest {
            group: self.group,
            recipient,
            message,
            claim,
        };
        let parts = codec::encode_parts(&body, SHARED_BYTES_MIN);
        let mut parts = parts.map_err(|error| unknown(error.to_string()))?;
        drop(body);
        let request = RpcRequest {
            cluster,
            from: self.local.node,
            to: node,
            topic,
            body: parts.remove(0),
        };

        let timeout = timeout + self.strain.allowance();
        let response = (self.channel).call_in_parts(&address, request, &parts, timeout);
        let response = tokio::time::timeout(timeout, response)
            .await
            .map_err(|error| unknown(error.to_string()))??;
        codec::decode_shared(&response).map_err(|error| unknown(error.to_string()))
    }
}
