//! RPC over a single, externally established connection, such as one opened by a node that others
//! cannot reach.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout, timeout_at},
};
use tokio_util::sync::CancellationToken;

use super::{
    BoxedIo, ConnectionSide, NodeTlsIdentity, RpcError, RpcHandler, RpcListenerCounters,
    RpcRequest,
    connections::{ExchangeError, exchange, unreachable},
    link::{self, PeerConnection},
    listener::{HANDSHAKE_TIMEOUT, STREAMS_MAX, serve_connection},
    service::RpcService,
    tasks::RpcTaskGroup,
};

/// An RPC client for one connection. Dropping it closes the connection.
pub struct RpcTunnelClient {
    name: String,
    connection: PeerConnection,
    calls: Semaphore,
    tasks: RpcTaskGroup,
}

impl RpcTunnelClient {
    /// Performs the handshake on a connection. `name` identifies the peer in errors.
    pub async fn open(
        name: &str,
        io: BoxedIo,
        side: ConnectionSide,
        identity: &NodeTlsIdentity,
    ) -> io::Result<Self> {
        let tasks = RpcTaskGroup::default();
        let opened = async {
            let stream = side.tls_handshake(io, identity).await?;
            link::http2_handshake(stream, name, &tasks)
                .await
                .map_err(io::Error::other)
        };
        let connection = timeout(HANDSHAKE_TIMEOUT, opened).await??;
        Ok(Self {
            name: name.to_owned(),
            connection,
            calls: Semaphore::new(STREAMS_MAX as usize - 24),
            tasks,
        })
    }

    /// Returns whether the connection is closed.
    pub fn is_closed(&self) -> bool {
        self.connection.is_closed()
    }

    /// Waits until the connection closes.
    pub async fn ended(&self) {
        self.tasks.join().await;
    }

    /// Sends a call and returns its response.
    pub async fn call(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, RpcError> {
        let deadline = Instant::now() + timeout;
        let Ok(Ok(_permit)) = timeout_at(deadline, self.calls.acquire()).await else {
            return Err(unreachable(&self.name, "too many calls are queued"));
        };
        match exchange(self.connection.clone(), &self.name, &call, &[], deadline).await {
            Ok(body) => Ok(body),
            Err(ExchangeError::NotSent(reason)) => Err(unreachable(&self.name, reason)),
            Err(ExchangeError::Call(error)) => Err(error),
        }
    }
}

impl Drop for RpcTunnelClient {
    fn drop(&mut self) {
        self.tasks.abort();
    }
}

/// Serves RPCs on externally established connections, which share the limits of one listener.
#[derive(Clone)]
pub struct RpcTunnelServer {
    service: RpcService,
    identity: NodeTlsIdentity,
}

impl RpcTunnelServer {
    /// Creates a server that dispatches calls to a handler.
    pub fn new(identity: &NodeTlsIdentity, handler: Arc<dyn RpcHandler>) -> Self {
        Self {
            service: RpcService::new(handler, Arc::new(RpcListenerCounters::default())),
            identity: identity.clone(),
        }
    }

    /// Serves a connection until it closes or is canceled. In-flight calls are completed first.
    pub async fn over(
        &self,
        io: BoxedIo,
        side: ConnectionSide,
        cancel: CancellationToken,
    ) -> io::Result<()> {
        let stream = timeout(HANDSHAKE_TIMEOUT, side.tls_handshake(io, &self.identity)).await??;
        let tasks = RpcTaskGroup::default();
        let result = serve_connection(stream, self.service.clone(), tasks.clone(), cancel).await;
        tasks.abort();
        tasks.join().await;
        result.map_err(io::Error::other)
    }
}
