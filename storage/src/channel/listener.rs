//! Accepts connections from cluster members.

use std::{
    convert::Infallible,
    io,
    net::SocketAddr,
    pin::pin,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use hyper::{server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, sleep, timeout},
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use super::{
    NodeTlsIdentity, RpcHandler, RpcListenerCounters, mismatches::is_secret_mismatch,
    service::RpcService, tasks::RpcTaskGroup,
};

/// Maximum number of connections, including those in the handshake (I9). Each member opens two.
const CONNECTIONS_MAX: usize = 512;

/// Maximum number of concurrent handshakes (I9). These peers are not authenticated yet.
const HANDSHAKES_MAX: usize = 64;

/// A member's handshake takes milliseconds, or a second at worst.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of concurrent calls per connection. Clients keep below it on their own.
pub(super) const STREAMS_MAX: u32 = 1024;

/// HTTP/2 flow control windows, per connection and per call, in bytes.
pub(super) const CONNECTION_WINDOW: u32 = 16 << 20;
pub(super) const STREAM_WINDOW: u32 = 4 << 20;

/// The largest HTTP/2 frame that a caller may send. Each frame costs it a write to the socket.
const FRAME_BYTES_MAX: u32 = 256 << 10;

/// Idle time before a peer is pinged, and the time it has to respond.
const KEEPALIVE: Duration = Duration::from_secs(10);

/// Time that in-flight calls get to finish when the listener stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// Backoff after an accept error, such as too many open files, to avoid a busy loop.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// After the first few, only one in this many rejected connections is logged, so that outsiders
/// cannot flood the log (I9).
const LOG_EVERY_NTH: u64 = 1000;
const LOG_FIRST_N: u64 = 10;

/// Minimum time between warnings about nodes with another secret, which retry many times a second.
const MISMATCH_LOG_INTERVAL: Duration = Duration::from_mins(1);

/// Error returned when the listener cannot bind its address.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for nodes on `{address}`")]
pub struct ListenError {
    /// The address.
    pub address: String,
    /// The I/O error.
    #[source]
    pub source: io::Error,
}

/// Accepts connections from cluster members and serves their RPCs.
pub struct RpcListener {
    socket: TcpListener,
    local_addr: SocketAddr,
    acceptor: TlsAcceptor,
    service: RpcService,
    counters: Arc<RpcListenerCounters>,
    mismatch_logged_at: Arc<Mutex<Option<Instant>>>,
    tasks: RpcTaskGroup,
}

/// An accepted connection's share of the listener's limits.
struct ConnectionPermits {
    /// Held until the connection closes.
    connection: OwnedSemaphorePermit,
    /// Held until the TLS handshake ends.
    handshake: OwnedSemaphorePermit,
}

impl RpcListener {
    /// Binds an address (`host:port`; port 0 picks a free one). No calls are served until
    /// [`run`](Self::run) is called.
    pub async fn bind(
        address: &str,
        identity: &NodeTlsIdentity,
        handler: Arc<dyn RpcHandler>,
    ) -> Result<Self, ListenError> {
        let listen_error = |source| ListenError {
            address: address.to_owned(),
            source,
        };
        let socket = TcpListener::bind(address).await.map_err(listen_error)?;
        let local_addr = socket.local_addr().map_err(listen_error)?;
        let counters = Arc::new(RpcListenerCounters::default());
        Ok(Self {
            socket,
            local_addr,
            acceptor: TlsAcceptor::from(identity.server()),
            service: RpcService::new(handler, Arc::clone(&counters)),
            counters,
            mismatch_logged_at: Arc::default(),
            tasks: RpcTaskGroup::default(),
        })
    }

    /// Returns the bound address.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Returns the listener's counters, which remain readable after it stops.
    pub fn counters(&self) -> Arc<RpcListenerCounters> {
        Arc::clone(&self.counters)
    }

    /// Serves calls until canceled, then gives in-flight calls two seconds to finish. On return,
    /// the port is free and all tasks have stopped.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future aborts everything immediately.
    pub async fn run(self, cancel: CancellationToken) {
        let abort_guard = AbortTasksOnDrop(&self.tasks);
        let connections = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
        while let Some(accepted) = cancel.run_until_cancelled(self.socket.accept()).await {
            let (stream, peer) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    warn!(%error, "cannot accept a connection");
                    sleep(ACCEPT_BACKOFF).await;
                    continue;
                }
            };
            // Reject before the handshake, so that the peer knows its call had no effect.
            let (Ok(connection), Ok(handshake)) = (
                Arc::clone(&connections).try_acquire_owned(),
                Arc::clone(&handshakes).try_acquire_owned(),
            ) else {
                record_rejection(&self.counters, peer, &"too many connections");
                continue;
            };
            self.serve(
                stream,
                peer,
                ConnectionPermits {
                    connection,
                    handshake,
                },
                cancel.clone(),
            );
        }
        drop(self.socket);
        if timeout(DRAIN_TIMEOUT, self.tasks.join()).await.is_err() {
            debug!("aborting calls that are still in flight");
        }
        drop(abort_guard);
        self.tasks.join().await;
    }

    fn serve(
        &self,
        stream: TcpStream,
        peer: SocketAddr,
        permits: ConnectionPermits,
        cancel: CancellationToken,
    ) {
        let ConnectionPermits {
            connection,
            handshake,
        } = permits;
        let acceptor = self.acceptor.clone();
        let service = self.service.clone();
        let counters = Arc::clone(&self.counters);
        let mismatch_logged_at = Arc::clone(&self.mismatch_logged_at);
        let tasks = self.tasks.clone();
        self.tasks.spawn(async move {
            let _connection = connection;
            // Unauthenticated peers never get past TLS: HTTP is read only after a valid certificate
            // has been presented.
            let handshake_result = cancel
                .run_until_cancelled(tls_accept(acceptor, stream))
                .await;
            drop(handshake);
            match handshake_result {
                None => {}
                Some(Err(error)) => {
                    record_rejection(&counters, peer, &error);
                    if is_secret_mismatch(&error) {
                        warn_of_mismatch(&mismatch_logged_at, peer);
                    }
                }
                Some(Ok(stream)) => {
                    counters.record_connection();
                    if let Err(error) = serve_connection(stream, service, tasks, cancel).await {
                        debug!(%peer, %error, "connection from a node closed");
                    }
                }
            }
        });
    }
}

impl std::fmt::Debug for RpcListener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Listener")
            .field("local_addr", &self.local_addr)
            .finish_non_exhaustive()
    }
}

struct AbortTasksOnDrop<'a>(&'a RpcTaskGroup);

impl Drop for AbortTasksOnDrop<'_> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn record_rejection(
    counters: &RpcListenerCounters,
    peer: SocketAddr,
    reason: &dyn std::fmt::Display,
) {
    let total = counters.record_rejected_connection();
    if total <= LOG_FIRST_N || total.is_multiple_of(LOG_EVERY_NTH) {
        debug!(%peer, %reason, total, "connection refused");
    }
}

fn warn_of_mismatch(logged_at: &Mutex<Option<Instant>>, peer: SocketAddr) {
    let mut logged_at = logged_at.lock().unwrap_or_else(PoisonError::into_inner);
    if logged_at.is_none_or(|at| at.elapsed() >= MISMATCH_LOG_INTERVAL) {
        *logged_at = Some(Instant::now());
        warn!(%peer, "refused a node that has a different cluster secret");
    }
}

async fn tls_accept(acceptor: TlsAcceptor, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
    stream.set_nodelay(true)?;
    timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream))
        .await
        .map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

/// Serves the calls on a connection until it closes.
pub(super) async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    service: RpcService,
    tasks: RpcTaskGroup,
    cancel: CancellationToken,
) -> hyper::Result<()> {
    let handler = service_fn(move |request| {
        let service = service.clone();
        async move { Ok::<_, Infallible>(service.serve(request).await) }
    });
    let connection = http2::Builder::new(tasks)
        .timer(TokioTimer::new())
        .max_concurrent_streams(STREAMS_MAX)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .initial_stream_window_size(STREAM_WINDOW)
        .max_frame_size(FRAME_BYTES_MAX)
        .keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(KEEPALIVE)
        // A member may legitimately cancel many calls at once.
        .max_pending_accept_reset_streams(STREAMS_MAX as usize)
        .serve_connection(TokioIo::new(stream), handler);
    let mut connection = pin!(connection);
    if let Some(result) = cancel.run_until_cancelled(connection.as_mut()).await {
        return result;
    }
    connection.as_mut().graceful_shutdown();
    connection.await
}
