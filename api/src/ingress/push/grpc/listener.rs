//! The gRPC listener and its connection limits.

use std::{convert::Infallible, net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use hyper::{server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout_at},
};
use tokio_util::sync::CancellationToken;
use tonic_health::server::HealthReporter;

use super::{
    GrpcIngressService, activity::GrpcConnectionActivity, health, tasks::GrpcTaskExecutor,
};
use crate::{
    BindError, Node,
    http::{
        accept::{ACCEPT_RETRY_DELAY, accept_tls, listen, log_task_panic},
        tls::{Tls, TlsProfile},
        transport::ClientTransport,
    },
    ingress::state::IngressState,
};

/// Maximum concurrent calls per connection (I9). Advertised to clients, which stay below it.
const MAX_CONCURRENT_STREAMS: u32 = 128;

/// HTTP/2 flow control windows per connection and per call, in bytes.
const CONNECTION_WINDOW: u32 = 4 << 20;
const STREAM_WINDOW: u32 = 1 << 20;

/// Keep-alive ping interval, and the time allowed for the reply.
const KEEPALIVE: Duration = Duration::from_secs(20);

/// How long an idle client has to close the connection after `GOAWAY`.
const GOAWAY_GRACE: Duration = Duration::from_secs(2);

/// The gRPC listener. It serves nothing until it is run.
pub(crate) struct GrpcIngressListener<N> {
    listener: TcpListener,
    address: SocketAddr,
    tls: Option<Tls>,
    state: Arc<IngressState<N>>,
    service: Arc<GrpcIngressService<N>>,
    health: HealthReporter,
}

impl<N: Node> GrpcIngressListener<N> {
    /// Binds to `address`.
    pub(crate) async fn bind(
        address: SocketAddr,
        tls: Option<Tls>,
        state: Arc<IngressState<N>>,
    ) -> Result<Self, BindError> {
        let (service, health) = GrpcIngressService::new(state.clone())?;
        let (listener, address) = listen(address).await?;
        Ok(Self {
            listener,
            address,
            tls,
            state,
            service,
            health,
        })
    }

    /// Returns the bound address, with the actual port.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until `stop` is cancelled. It then stops accepting connections, lets open calls
    /// finish within the stop timeout, and aborts the rest.
    pub(crate) async fn run(mut self, stop: &CancellationToken) {
        let tasks = GrpcTaskExecutor::default();
        let mut connections = JoinSet::new();
        let mut reporting = Box::pin(health::report(self.state.clone(), self.health.clone()));
        loop {
            tokio::select! {
                () = stop.cancelled() => break,
                Some(result) = connections.join_next() => log_task_panic(result),
                never = &mut reporting => match never {},
                accepted = self.listener.accept() => match accepted {
                    Ok((stream, _)) => self.spawn_connection(stream, &tasks, &mut connections, stop),
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept connection");
                        sleep(ACCEPT_RETRY_DELAY).await;
                    }
                },
            }
        }
        drop(self.listener);
        drop(reporting);
        health::end_watches(&mut self.health).await;
        let deadline = Instant::now() + self.state.options.stop_timeout;
        while let Ok(Some(result)) = timeout_at(deadline, connections.join_next()).await {
            log_task_panic(result);
        }
        if timeout_at(deadline, tasks.wait()).await.is_err() {
            let (connections, calls) = (connections.len(), tasks.count());
            tracing::warn!(
                connections,
                calls,
                "aborted calls that did not finish before the stop timeout"
            );
        }
        connections.shutdown().await;
        tasks.cancel_all();
        tasks.wait().await;
    }

    fn spawn_connection(
        &self,
        stream: TcpStream,
        tasks: &GrpcTaskExecutor,
        connections: &mut JoinSet<()>,
        stop: &CancellationToken,
    ) {
        // I9: connections are bounded. Excess ones are closed, which gRPC clients see as
        // `UNAVAILABLE`.
        if connections.len() >= self.state.options.connections_max {
            tracing::debug!("too many connections");
            return;
        }
        // Responses are small and must not wait for the peer's delayed ACK.
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "connection closed during setup");
            return;
        }
        // HTTP/2 sends `GOAWAY` before closing, so a short idle timeout loses no requests.
        let idle_timeout = self.state.options.head_timeout;
        let (service, tls) = (self.service.clone(), self.tls.clone());
        let (tasks, stop) = (tasks.clone(), stop.clone());
        connections.spawn(async move {
            let stream = match tls {
                Some(tls) => accept_tls(&tls, TlsProfile::Grpc, stream, &stop).await,
                None => Some(ClientTransport::Tcp(stream)),
            };
            if let Some(stream) = stream {
                serve(stream, service, tasks, idle_timeout, stop).await;
            }
        });
    }
}

/// Serves a connection until it closes or is idle for too long. Once `stop` is cancelled, only open
/// calls are completed.
async fn serve<N: Node>(
    stream: ClientTransport,
    service: Arc<GrpcIngressService<N>>,
    tasks: GrpcTaskExecutor,
    idle_timeout: Duration,
    stop: CancellationToken,
) {
    let activity = Arc::new(GrpcConnectionActivity::new());
    let idle_activity = activity.clone();
    let handler = service_fn(move |request| {
        let (service, guard) = (service.clone(), activity.begin());
        async move { Ok::<_, Infallible>(service.handle(request, guard).await) }
    });
    let connection = http2::Builder::new(tasks)
        .timer(TokioTimer::new())
        .max_concurrent_streams(MAX_CONCURRENT_STREAMS)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .initial_stream_window_size(STREAM_WINDOW)
        .keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(KEEPALIVE)
        // A well-behaved client may reset all of its calls at once when they time out together.
        .max_pending_accept_reset_streams(MAX_CONCURRENT_STREAMS as usize)
        .serve_connection(TokioIo::new(stream), handler);
    let mut connection = pin!(connection);
    let mut timer = pin!(sleep_until(idle_activity.deadline(idle_timeout)));
    let mut shutdown_started = false;
    loop {
        tokio::select! {
            result = connection.as_mut() => {
                if let Err(error) = result {
                    // The peer disconnected or did not speak HTTP/2.
                    tracing::debug!(%error, "connection ended early");
                }
                return;
            }
            () = stop.cancelled(), if !shutdown_started => {
                shutdown_started = true;
                connection.as_mut().graceful_shutdown();
            }
            () = timer.as_mut() => {
                let deadline = idle_activity.deadline(idle_timeout);
                if deadline > Instant::now() {
                    timer.as_mut().reset(deadline);
                } else if shutdown_started {
                    return;
                } else {
                    shutdown_started = true;
                    connection.as_mut().graceful_shutdown();
                    timer.as_mut().reset(Instant::now() + GOAWAY_GRACE);
                }
            }
        }
    }
}
