//! Routes calls around a cut link, through one node that reaches both of its ends.
//!
//! This applies to every call between nodes, including Raft's. A node that is cut off from a leader
//! therefore keeps its metadata and its replicas current, and can take over without catching up.
//! A call is sent only once, on one route, so relaying never repeats a request.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::channel::{RpcChannel, RpcError, RpcHandler, RpcRelay, RpcRequest, RpcTopic};
use tokio::time::sleep;

use super::{
    links::LinkTable,
    relay::{RelayChannel, relayed_response},
};
use crate::base::cluster_runtime::ClusterRuntime;

/// The topic of link probes, which are never relayed. Members have no other use for it among
/// themselves, so earlier versions refuse it.
pub(crate) const PROBE_TOPIC: RpcTopic = RpcTopic::Meet;

/// Interval between checks of the route while a relayed call is unanswered.
const ROUTE_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A channel that sends a call through a relay while the direct link is down.
pub(super) struct MeshChannel {
    direct: Arc<dyn RpcChannel>,
    links: Arc<LinkTable>,
    /// Owns the connections, whoever makes the call that opens one.
    runtime: ClusterRuntime,
}

impl MeshChannel {
    pub(super) fn over(
        direct: Arc<dyn RpcChannel>,
        links: &Arc<LinkTable>,
        runtime: &ClusterRuntime,
    ) -> Arc<dyn RpcChannel> {
        Arc::new(Self {
            direct,
            links: links.clone(),
            runtime: runtime.clone(),
        })
    }
}

#[async_trait]
impl RpcChannel for MeshChannel {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        self.call_in_parts(address, call, &[], timeout).await
    }

    async fn call_in_parts(
        &self,
        address: &str,
        call: RpcRequest,
        more: &[Bytes],
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        let target = call.to;
        let relay = self.links.relay_for(target);
        let Some(relay) = relay.filter(|_| call.topic != PROBE_TOPIC) else {
            return self
                .runtime
                .adopt(self.direct.call_in_parts(address, call, more, timeout))
                .await;
        };

        // A relay stays silent if the target dies during the call.
        let route_lost = async {
            while self.links.can_relay(relay.id, target) {
                sleep(ROUTE_CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            response = self.runtime.adopt(self.direct.call_in_parts(&relay.address, call, more, timeout)) => response,
            () = route_lost => Err(RpcError::Unknown {
                address: address.to_owned(),
                reason: format!("the route through node `{}` was lost", relay.name),
            }),
        }
    }
}

/// Passes on calls that are addressed to one of this node's remote workers or peers.
pub(super) struct MeshRelay {
    pub(super) remote_workers: Arc<RelayChannel>,
    /// Never relays, so that a call cannot travel in circles.
    pub(super) direct: Arc<dyn RpcChannel>,
    pub(super) links: Arc<LinkTable>,
}

impl RpcRelay for MeshRelay {
    fn way(&self, to: u64) -> Option<Arc<dyn RpcHandler>> {
        if let Some(handler) = self.remote_workers.way(to) {
            return Some(handler);
        }
        Some(Arc::new(PeerRelayHandler {
            address: self.links.verified_address(to)?,
            direct: self.direct.clone(),
        }))
    }
}

struct PeerRelayHandler {
    address: String,
    direct: Arc<dyn RpcChannel>,
}

#[async_trait]
impl RpcHandler for PeerRelayHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        if call.topic == PROBE_TOPIC {
            return Err("probes are not relayed".to_owned());
        }
        relayed_response(self.direct.call(&self.address, call, timeout).await).await
    }
}
