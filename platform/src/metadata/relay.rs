//! Routes calls to remote workers, which connect to this node and are reachable only through it.

use std::{
    collections::HashMap,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::channel::{
    RpcChannel, RpcError, RpcHandler, RpcRelay, RpcRequest, RpcTunnelClient,
};

/// A channel to all nodes: it uses the inbound connections of this node's remote workers, and the
/// regular channel otherwise.
pub(crate) struct RelayChannel {
    fallback: Arc<dyn RpcChannel>,
    connections: RwLock<HashMap<u64, Arc<RpcTunnelClient>>>,
}

impl RelayChannel {
    pub(crate) fn new(fallback: Arc<dyn RpcChannel>) -> Self {
        let connections = RwLock::default();
        Self {
            fallback,
            connections,
        }
    }

    /// Registers a connection to a node, and waits until it closes.
    pub(crate) async fn register(&self, node: u64, tunnel: RpcTunnelClient) {
        let tunnel = Arc::new(tunnel);
        let lock = || {
            self.connections
                .write()
                .unwrap_or_else(PoisonError::into_inner)
        };
        lock().insert(node, tunnel.clone());
        tunnel.ended().await;
        let mut connections = lock();
        // The node may have reconnected meanwhile.
        if connections
            .get(&node)
            .is_some_and(|current| Arc::ptr_eq(current, &tunnel))
        {
            connections.remove(&node);
        }
    }

    fn find(&self, node: u64) -> Option<Arc<RpcTunnelClient>> {
        let connections = self
            .connections
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        connections
            .get(&node)
            .filter(|tunnel| !tunnel.is_closed())
            .cloned()
    }
}

#[async_trait]
impl RpcChannel for RelayChannel {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        match self.find(call.to) {
            Some(tunnel) => tunnel.call(call, timeout).await,
            None => self.fallback.call(address, call, timeout).await,
        }
    }
}

impl RpcRelay for RelayChannel {
    fn way(&self, to: u64) -> Option<Arc<dyn RpcHandler>> {
        Some(Arc::new(RelayHandler(self.find(to)?)))
    }
}

/// Relays calls from other nodes to a remote worker.
struct RelayHandler(Arc<RpcTunnelClient>);

#[async_trait]
impl RpcHandler for RelayHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        relayed_response(self.0.call(call, timeout).await).await
    }
}

/// Converts the result of a relayed call to the relay's own response.
pub(super) async fn relayed_response(result: Result<Bytes, RpcError>) -> Result<Bytes, String> {
    match result {
        Ok(body) => Ok(body),
        // An error would claim that nothing was done. Not responding leaves the outcome unknown to
        // the caller, as it is to this node.
        Err(RpcError::Unknown { .. }) => std::future::pending().await,
        Err(RpcError::Refused { reason, .. }) => Err(reason),
        Err(error @ RpcError::Unreachable { .. }) => Err(error.to_string()),
    }
}
