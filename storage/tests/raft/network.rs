//! An in-process network whose links can be cut.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::channel::{RpcChannel, RpcError, RpcHandler, RpcRequest, RpcTopic};

/// The addresses of all nodes and the links that are cut.
#[derive(Default)]
pub(crate) struct SimulatedNetwork {
    nodes: Mutex<HashMap<String, Weak<dyn RpcHandler>>>,
    /// Cut links as `(from, to)` pairs.
    cut_links: Mutex<HashSet<(String, String)>>,
    /// `(node, topic)` pairs for which responses to the node are dropped.
    dropped_responses: Mutex<HashSet<(String, RpcTopic)>>,
    delay: Mutex<Duration>,
}

/// One node's endpoint on the network.
pub(crate) struct NetworkEndpoint {
    network: Arc<SimulatedNetwork>,
    address: String,
}

impl SimulatedNetwork {
    pub(crate) fn endpoint(self: &Arc<Self>, address: &str) -> Arc<NetworkEndpoint> {
        Arc::new(NetworkEndpoint {
            network: Arc::clone(self),
            address: address.into(),
        })
    }

    pub(crate) fn listen(&self, address: &str, handler: &Arc<impl RpcHandler>) {
        let handler: Arc<dyn RpcHandler> = Arc::clone(handler) as _;
        let weak = Arc::downgrade(&handler);
        self.nodes.lock().unwrap().insert(address.into(), weak);
    }

    pub(crate) fn disconnect(&self, address: &str) {
        self.nodes.lock().unwrap().remove(address);
    }

    /// Partitions a node from all others in both directions.
    pub(crate) fn isolate(&self, address: &str) {
        let nodes = self.nodes.lock().unwrap();
        let mut cut = self.cut_links.lock().unwrap();
        for other in nodes.keys().filter(|other| *other != address) {
            cut.insert((address.into(), other.clone()));
            cut.insert((other.clone(), address.into()));
        }
    }

    /// Drops all traffic to a node, while the others still receive its traffic.
    pub(crate) fn block_inbound(&self, address: &str) {
        let nodes = self.nodes.lock().unwrap();
        let mut cut = self.cut_links.lock().unwrap();
        for other in nodes.keys().filter(|other| *other != address) {
            cut.insert((other.clone(), address.into()));
        }
    }

    /// Cuts the link between two nodes, in both directions.
    pub(crate) fn cut(&self, one: &str, other: &str) {
        let links = [(one.into(), other.into()), (other.into(), one.into())];
        self.cut_links.lock().unwrap().extend(links);
    }

    pub(crate) fn heal(&self) {
        self.cut_links.lock().unwrap().clear();
        self.dropped_responses.lock().unwrap().clear();
    }

    /// Drops responses for `topic` on their way to a node. The requests are still executed.
    pub(crate) fn drop_responses(&self, address: &str, topic: RpcTopic) {
        self.dropped_responses
            .lock()
            .unwrap()
            .insert((address.into(), topic));
    }

    /// Delays every request and every response by `delay`.
    pub(crate) fn delay(&self, delay: Duration) {
        *self.delay.lock().unwrap() = delay;
    }

    fn is_cut(&self, from: &str, to: &str) -> bool {
        let cut = self.cut_links.lock().unwrap();
        cut.contains(&(from.into(), to.into()))
    }
}

#[async_trait]
impl RpcChannel for NetworkEndpoint {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        let unreachable = || RpcError::Unreachable {
            address: address.into(),
            reason: "cut".into(),
        };
        let unknown = || RpcError::Unknown {
            address: address.into(),
            reason: "lost".into(),
        };
        let delay = *self.network.delay.lock().unwrap();
        tokio::time::sleep(delay).await;
        if self.network.is_cut(&self.address, address) {
            return Err(unreachable());
        }
        let handler = self.network.nodes.lock().unwrap().get(address).cloned();
        let handler = handler
            .and_then(|handler| handler.upgrade())
            .ok_or_else(unreachable)?;
        let topic = call.topic;
        let response = handler.handle(call, timeout).await;
        drop(handler);
        tokio::time::sleep(delay).await;
        let dropped = self.network.dropped_responses.lock().unwrap();
        if dropped.contains(&(self.address.clone(), topic))
            || self.network.is_cut(address, &self.address)
        {
            return Err(unknown());
        }
        response.map_err(|reason| RpcError::Refused {
            address: address.into(),
            reason,
        })
    }
}
