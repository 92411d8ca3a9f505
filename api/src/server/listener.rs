//! An HTTP listener: its accept loop and connection limit.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{task::JoinSet, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    connection,
    listener_roles::ListenerRoles,
    socket::ListenSocket,
    state::{HttpServerState, ListenerContext},
};
use crate::{
    ErrorCode, Node,
    http::{
        accept::{ACCEPT_RETRY_DELAY, log_task_panic},
        problem::HttpProblem,
        tls::{Tls, TlsProfile},
        transport::ClientTransport,
    },
};

/// Accepts HTTP connections on one socket.
pub(super) struct HttpListener {
    socket: ListenSocket,
    context: Arc<ListenerContext>,
}

impl HttpListener {
    pub(super) fn new(
        socket: ListenSocket,
        roles: ListenerRoles,
        tls: Option<(Tls, TlsProfile)>,
    ) -> Self {
        let context = ListenerContext {
            roles,
            tls,
            is_under_pressure: AtomicBool::new(false),
        };
        Self {
            socket,
            context: Arc::new(context),
        }
    }

    /// Serves until `stop` is cancelled. It then stops accepting connections, waits up to the stop
    /// timeout for in-flight requests, and aborts the rest.
    pub(super) async fn run<N: Node>(
        self,
        state: Arc<HttpServerState<N>>,
        stop: &CancellationToken,
    ) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                () = stop.cancelled() => break,
                Some(result) = connections.join_next() => log_task_panic(result),
                accepted = self.socket.accept() => match accepted {
                    Ok(accepted) => spawn_connection(&self.context, accepted, &state, &mut connections, stop),
                    Err(error) => {
                        tracing::warn!(%error, "failed to accept a connection");
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    }
                },
            }
        }
        for (stream, peer) in self.socket.close() {
            spawn_connection(
                &self.context,
                (stream, peer),
                &state,
                &mut connections,
                stop,
            );
        }
        let deadline = Instant::now() + state.options.stop_timeout;
        while let Ok(Some(result)) =
            tokio::time::timeout_at(deadline, connections.join_next()).await
        {
            log_task_panic(result);
        }
        if !connections.is_empty() {
            tracing::warn!(
                connections = connections.len(),
                "aborted connections that were still open after the stop timeout"
            );
        }
        connections.shutdown().await;
    }
}

fn spawn_connection<N: Node>(
    context: &Arc<ListenerContext>,
    (stream, peer): (ClientTransport, IpAddr),
    state: &Arc<HttpServerState<N>>,
    connections: &mut JoinSet<()>,
    stop: &CancellationToken,
) {
    // I9: connections are bounded. An excess connection gets an error response instead of
    // hanging.
    let (count, limit) = (connections.len(), state.options.connections_max);
    let is_under_pressure = count >= limit / 2;
    context
        .is_under_pressure
        .store(is_under_pressure, Ordering::Relaxed);
    if count >= limit {
        reject_connection(&stream, context);
        return;
    }
    // Responses are small and must not wait for the peer's delayed ACK.
    if let ClientTransport::Tcp(stream) = &stream
        && let Err(error) = stream.set_nodelay(true)
    {
        tracing::debug!(%error, "connection closed during setup");
        return;
    }
    let (context, state, stop) = (context.clone(), state.clone(), stop.clone());
    connections.spawn(async move {
        if let Some(stream) = context.establish(stream, &stop).await {
            connection::serve(stream, peer, (state, context), stop).await;
        }
    });
}

fn reject_connection(stream: &ClientTransport, context: &ListenerContext) {
    let detail = "the node has reached its connection limit";
    let wait = Duration::from_secs(1);
    let text = HttpProblem::unavailable(ErrorCode::TooManyConnections, detail, wait).into_wire();
    let written = match stream {
        // A client that expects TLS could not read a plaintext response.
        _ if context.tls.is_some() => return,
        ClientTransport::Tcp(stream) => stream.try_write(text.as_bytes()),
        ClientTransport::Unix(stream) => stream.try_write(text.as_bytes()),
        ClientTransport::Tls(_) => return,
    };
    // The send buffer of a new socket is empty. If the write fails anyway, the peer just sees the
    // close.
    if let Err(error) = written {
        tracing::debug!(%error, "failed to send the response to a rejected connection");
    }
}
