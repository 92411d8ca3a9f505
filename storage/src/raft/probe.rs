//! Asks a member about its state. A probe is a ping with a body.

use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::{node::RaftNode, rpc::RaftRpcClient};
use crate::{
    channel::{RpcError, RpcTopic},
    rollback::HistoryClaim,
};

pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// How earlier versions refuse a ping whose body they do not know. A refusal carries nothing but
/// its text.
const UNSUPPORTED: &str = "malformed `Ping`";

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ProbeRequest {
    /// The sender's history, for the recipient to compare with its own.
    pub(crate) claim: Option<HistoryClaim>,
    /// Whether the sender leads with a quorum.
    pub(crate) is_leader: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ProbeResponse {
    /// Store time, if the member knows it.
    pub(crate) store_ms: Option<u64>,
    /// Whether the member leads with a quorum.
    pub(crate) is_leader: bool,
    /// Whether the member lacks entries that it may once have confirmed.
    pub(crate) is_rebuilding: bool,
    /// The member's history, if it conflicts with the sender's.
    pub(crate) conflict: Option<HistoryClaim>,
}

/// Probes a member. Returns `None` if its version does not support that.
pub(crate) async fn send(
    client: &RaftRpcClient<'_>,
    to: u64,
    address: &str,
    request: &ProbeRequest,
) -> Result<Option<ProbeResponse>, RpcError> {
    match client
        .request(to, address, RpcTopic::Ping, request, PROBE_TIMEOUT)
        .await
    {
        Err(error) if is_unsupported(&error) => Ok(None),
        response => response.map(Some),
    }
}

/// Returns whether a member refused a ping because its version does not know the body.
pub(crate) fn is_unsupported(error: &RpcError) -> bool {
    matches!(error, RpcError::Refused { reason, .. } if reason.contains(UNSUPPORTED))
}

/// Probes all other members, and returns the responses by member ID.
pub(crate) async fn all(node: &RaftNode, request: &ProbeRequest) -> Vec<(u64, ProbeResponse)> {
    all_within(node, request, PROBE_TIMEOUT).await
}

/// Like [`all`], but leaves out the responses that take longer than `limit`.
pub(crate) async fn all_within(
    node: &RaftNode,
    request: &ProbeRequest,
    limit: Duration,
) -> Vec<(u64, ProbeResponse)> {
    let probes = node.peers().into_iter().map(|(id, peer)| async move {
        let response =
            tokio::time::timeout(limit, send(&node.client(), id, &peer.address, request))
                .await
                .ok()?;
        Some((id, response.ok()??))
    });
    join_all(probes).await.into_iter().flatten().collect()
}
