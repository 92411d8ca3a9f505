//! Routes calls on one listener to several handlers.

use std::{
    collections::BTreeMap,
    fmt, iter,
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;

use super::{RpcHandler, RpcRequest, RpcTopic};

/// Authorizes calls by sender and recipient.
///
/// TLS has already proven that the sender knows the cluster secret. This checks the identity it
/// claims and the node it addresses.
pub trait RpcAuthorizer: Send + Sync + 'static {
    /// Admits a call, or rejects it with a reason that is safe to show to the sender.
    fn admit(&self, call: &RpcRequest) -> Result<(), String>;
}

/// Forwards calls to nodes that are reachable only through this one.
pub trait RpcRelay: Send + Sync + 'static {
    /// Returns a handler that forwards calls to a node, if that node is connected through this one.
    fn way(&self, to: u64) -> Option<Arc<dyn RpcHandler>>;
}

/// Dispatches calls to one handler per topic, and rejects topics that have none.
///
/// The router is created before its handlers, so that an address conflict is detected before a
/// store is opened. Until [`set_authorizer`](Self::set_authorizer) is called, it rejects every call, which
/// tells the sender that the call had no effect and can be retried.
#[derive(Default)]
pub struct RpcRouter {
    routes: RwLock<RpcRoutes>,
}

#[derive(Default)]
struct RpcRoutes {
    authorizer: Option<Arc<dyn RpcAuthorizer>>,
    relay: Option<Arc<dyn RpcRelay>>,
    handlers: BTreeMap<RpcTopic, Arc<dyn RpcHandler>>,
}

impl RpcRouter {
    /// Creates a router that rejects all calls.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the handler for these topics, replacing any previous one.
    pub fn route(&self, topics: &[RpcTopic], handler: Arc<dyn RpcHandler>) {
        let mut routes = self.routes.write().unwrap_or_else(PoisonError::into_inner);
        let handlers = iter::repeat_n(handler, topics.len());
        routes.handlers.extend(topics.iter().copied().zip(handlers));
    }

    /// Sets the authorizer for all topics. Calls that it rejects never reach a handler.
    pub fn set_authorizer(&self, authorizer: Arc<dyn RpcAuthorizer>) {
        let mut routes = self.routes.write().unwrap_or_else(PoisonError::into_inner);
        routes.authorizer = Some(authorizer);
    }

    /// Sets the relay for nodes that are connected through this one.
    pub fn set_relay(&self, relay: Arc<dyn RpcRelay>) {
        let mut routes = self.routes.write().unwrap_or_else(PoisonError::into_inner);
        routes.relay = Some(relay);
    }

    /// Dispatches a call whose sender has already been authorized.
    pub async fn admitted(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let handler = {
            let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
            routes.handler(call.topic)?
        };
        handler.handle(call, timeout).await
    }

    /// Rejects all further calls and releases the handlers. In-flight calls continue.
    pub fn clear(&self) {
        let mut routes = self.routes.write().unwrap_or_else(PoisonError::into_inner);
        let previous = std::mem::take(&mut *routes);
        drop(routes);
        // Drop outside the lock, because this may be the last reference to a handler.
        drop(previous);
    }

    fn find(&self, call: &RpcRequest) -> Result<Arc<dyn RpcHandler>, String> {
        let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
        let Some(authorizer) = &routes.authorizer else {
            return Err("the node is starting or stopping".to_owned());
        };
        let relay_handler = routes.relay.as_ref().and_then(|relay| relay.way(call.to));
        let Some(relay_handler) = relay_handler else {
            authorizer.admit(call)?;
            return routes.handler(call.topic);
        };
        // The call is addressed to a node behind this one, but this node authorizes the sender.
        authorizer.admit(&RpcRequest {
            to: 0,
            ..call.clone()
        })?;
        Ok(relay_handler)
    }
}

impl RpcRoutes {
    fn handler(&self, topic: RpcTopic) -> Result<Arc<dyn RpcHandler>, String> {
        let handler = self.handlers.get(&topic).cloned();
        handler.ok_or_else(|| format!("this node has no handler for `{topic:?}`"))
    }
}

#[async_trait]
impl RpcHandler for RpcRouter {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let handler = self.find(&call)?;
        handler.handle(call, timeout).await
    }
}

impl fmt::Debug for RpcRouter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let routes = self.routes.read().unwrap_or_else(PoisonError::into_inner);
        f.debug_struct("Router")
            .field("open", &routes.authorizer.is_some())
            .field("topics", &routes.handlers.keys())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct FixedResponseHandler(&'static str);

    #[async_trait]
    impl RpcHandler for FixedResponseHandler {
        async fn handle(&self, _: RpcRequest, _: Duration) -> Result<Bytes, String> {
            Ok(self.0.into())
        }
    }

    struct ClusterIdAuthorizer(u64);

    impl RpcAuthorizer for ClusterIdAuthorizer {
        fn admit(&self, call: &RpcRequest) -> Result<(), String> {
            let is_member = call.cluster == self.0;
            is_member.then_some(()).ok_or_else(|| "a stranger".into())
        }
    }

    async fn send(router: &RpcRouter, cluster: u64, topic: RpcTopic) -> Result<Bytes, String> {
        let call = RpcRequest {
            cluster,
            from: 1,
            to: 2,
            topic,
            body: Bytes::new(),
        };
        router.handle(call, Duration::from_secs(1)).await
    }

    struct SingleNodeRelay(u64);

    impl RpcRelay for SingleNodeRelay {
        fn way(&self, to: u64) -> Option<Arc<dyn RpcHandler>> {
            (to == self.0).then(|| Arc::new(FixedResponseHandler("behind")) as _)
        }
    }

    #[tokio::test]
    async fn relays_calls_only_for_members() {
        let router = RpcRouter::new();
        router.route(&[RpcTopic::Push], Arc::new(FixedResponseHandler("node")));
        router.set_authorizer(Arc::new(ClusterIdAuthorizer(7)));
        router.set_relay(Arc::new(SingleNodeRelay(2)));
        assert_eq!(send(&router, 7, RpcTopic::Push).await.unwrap(), "behind");
        assert_eq!(
            send(&router, 8, RpcTopic::Push).await.unwrap_err(),
            "a stranger"
        );
        router.set_relay(Arc::new(SingleNodeRelay(3)));
        assert_eq!(send(&router, 7, RpcTopic::Push).await.unwrap(), "node");
    }

    #[tokio::test]
    async fn dispatches_by_topic_and_rejects_non_members() {
        let router = RpcRouter::new();
        router.route(
            &[RpcTopic::Submit, RpcTopic::Push],
            Arc::new(FixedResponseHandler("store")),
        );
        router.route(&[RpcTopic::Push], Arc::new(FixedResponseHandler("node")));
        send(&router, 7, RpcTopic::Submit).await.unwrap_err();
        router.set_authorizer(Arc::new(ClusterIdAuthorizer(7)));
        assert_eq!(send(&router, 7, RpcTopic::Submit).await.unwrap(), "store");
        assert_eq!(send(&router, 7, RpcTopic::Push).await.unwrap(), "node");
        let rejection = send(&router, 8, RpcTopic::Push).await.unwrap_err();
        assert_eq!(rejection, "a stranger");
        let rejection = send(&router, 7, RpcTopic::Question).await.unwrap_err();
        assert_eq!(rejection, "this node has no handler for `Question`");
        router.clear();
        send(&router, 7, RpcTopic::Submit).await.unwrap_err();
    }
}
