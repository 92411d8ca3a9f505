//! A connection to one address, established on demand, shared by all calls and reestablished after
//! it closes.

use std::{
    error::Error,
    fmt,
    future::Future,
    io,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
    time::Duration,
};

use http::{Request, Response, uri::Scheme};
use hyper::{
    body::Incoming,
    client::conn::http2::{self, SendRequest},
};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    io::AsyncBufReadExt as _,
    sync::{Semaphore, watch},
    time::timeout,
};
use tokio_rustls::TlsStream;
use tonic::{body::Body, codegen::Service};
use tracing::debug;

use super::{
    BoxedIo, ConnectionSide, NodeTlsIdentity, PeerDialer,
    listener::{CONNECTION_WINDOW, STREAM_WINDOW, STREAMS_MAX},
    mismatches::is_secret_mismatch,
    parts::RequestParts,
    tasks::RpcTaskGroup,
};

/// A connection is dropped once the peer has been silent for the interval plus the timeout. They
/// are short because TCP's own retransmission backoff keeps growing during a partition, which
/// delays recovery after it heals.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The result of a connection attempt; `None` while it is in progress.
type ConnectAttempt = Option<Result<PeerConnection, Arc<str>>>;

enum PeerLinkState {
    Closed,
    Connecting(watch::Receiver<ConnectAttempt>),
    Open(PeerConnection),
}

/// The connection slot for one address, whether or not it is connected.
pub(super) struct PeerLink {
    address: String,
    identity: NodeTlsIdentity,
    dialer: Arc<dyn PeerDialer>,
    state: Mutex<PeerLinkState>,
    /// Limits concurrent calls (I9). The limit is below the peer's, so that calls never queue
    /// invisibly inside HTTP/2.
    pub(super) calls: Semaphore,
}

impl PeerLink {
    pub(super) fn new(
        address: &str,
        identity: &NodeTlsIdentity,
        dialer: Arc<dyn PeerDialer>,
    ) -> Self {
        Self {
            address: address.to_owned(),
            identity: identity.clone(),
            dialer,
            state: Mutex::new(PeerLinkState::Closed),
            calls: Semaphore::new(STREAMS_MAX as usize - 24),
        }
    }

    /// Returns whether the link is neither connected nor connecting.
    pub(super) fn is_closed(&self) -> bool {
        match &*self.state() {
            PeerLinkState::Closed => true,
            PeerLinkState::Connecting(_) => false,
            PeerLinkState::Open(connection) => connection.is_closed(),
        }
    }

    /// Returns the connection, establishing it if necessary. Concurrent callers share one attempt
    /// and its result.
    ///
    /// # Cancel safety
    ///
    /// The attempt continues for the other callers.
    pub(super) async fn get_or_connect(
        self: &Arc<Self>,
        tasks: &RpcTaskGroup,
    ) -> Result<PeerConnection, Arc<str>> {
        let mut attempt = {
            let mut state = self.state();
            match &*state {
                PeerLinkState::Open(connection) if !connection.is_closed() => {
                    return Ok(connection.clone());
                }
                // If an attempt ended without a result, its sender has been dropped.
                PeerLinkState::Connecting(attempt) if attempt.has_changed().is_ok() => {
                    attempt.clone()
                }
                _ => {
                    let attempt = self.start_attempt(tasks);
                    *state = PeerLinkState::Connecting(attempt.clone());
                    attempt
                }
            }
        };
        let result = attempt.wait_for(Option::is_some).await;
        match result.ok().and_then(|attempt| attempt.clone()) {
            Some(result) => result,
            None => Err("the connection attempt was aborted".into()),
        }
    }

    fn start_attempt(self: &Arc<Self>, tasks: &RpcTaskGroup) -> watch::Receiver<ConnectAttempt> {
        let (result_tx, attempt) = watch::channel(None);
        let link = Arc::clone(self);
        let connection_tasks = tasks.clone();
        tasks.spawn(async move {
            let connected = link
                .connect(connection_tasks)
                .await
                .map_err(|error| format_error_chain(&*error));
            *link.state() = match &connected {
                Ok(connection) => PeerLinkState::Open(connection.clone()),
                Err(_) => PeerLinkState::Closed,
            };
            result_tx.send_replace(Some(connected));
        });
        attempt
    }

    async fn connect(
        &self,
        tasks: RpcTaskGroup,
    ) -> Result<PeerConnection, Box<dyn Error + Send + Sync>> {
        match self.authenticate().await {
            Ok(stream) => {
                self.identity.mismatches.clear(&self.address);
                Ok(http2_handshake(stream, &self.address, &tasks).await?)
            }
            Err(error) if is_secret_mismatch(&error) => {
                self.identity.mismatches.record(&self.address);
                Err("its certificate comes from a different secret than this node's".into())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Opens a connection on which each side has accepted the other's certificate.
    async fn authenticate(&self) -> io::Result<TlsStream<BoxedIo>> {
        let handshake = async {
            let stream = self.dialer.dial(&self.address).await?;
            ConnectionSide::Dialled
                .tls_handshake(stream, &self.identity)
                .await
        };
        let mut stream = within(self.dialer.patience(), handshake).await?;

        // In TLS 1.3, the client's handshake ends before the server has checked its certificate.
        // The server then sends either an alert or its HTTP/2 settings, which stay in the buffer.
        within(KEEPALIVE_TIMEOUT, stream.fill_buf()).await?;
        Ok(stream)
    }

    fn state(&self) -> MutexGuard<'_, PeerLinkState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Limits the duration of one step of connecting.
async fn within<T>(limit: Duration, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, step).await.map_err(|_| {
        let message = format!("connection timed out after {} s", limit.as_secs());
        io::Error::new(io::ErrorKind::TimedOut, message)
    })?
}

/// Performs the HTTP/2 client handshake on a connection.
pub(super) async fn http2_handshake(
    stream: TlsStream<BoxedIo>,
    address: &str,
    tasks: &RpcTaskGroup,
) -> hyper::Result<PeerConnection> {
    let (sender, connection) = http2::Builder::new(tasks.clone())
        .timer(TokioTimer::new())
        .initial_max_send_streams(STREAMS_MAX as usize)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .initial_stream_window_size(STREAM_WINDOW)
        .keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .handshake(TokioIo::new(stream))
        .await?;
    let address = address.to_owned();
    tasks.spawn(async move {
        if let Err(error) = connection.await {
            debug!(address, %error, "connection to a node closed");
        }
    });
    Ok(PeerConnection {
        sender,
        next_body: None,
    })
}

/// Formats an error and its causes on one line.
fn format_error_chain(error: &(dyn Error + 'static)) -> Arc<str> {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text.into()
}

/// An established connection that the gRPC client sends requests through.
#[derive(Clone)]
pub(super) struct PeerConnection {
    sender: SendRequest<Body>,
    /// Replaces the body of the next request.
    pub(super) next_body: Option<RequestParts>,
}

impl PeerConnection {
    pub(super) fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }
}

/// The request never left this process because the connection had already closed.
#[derive(Debug)]
pub(super) struct RequestNotSent(hyper::Error);

impl fmt::Display for RequestNotSent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not sent: {}", self.0)
    }
}

impl Error for RequestNotSent {}

impl Service<Request<Body>> for PeerConnection {
    type Response = Response<Incoming>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        debug_assert_eq!(request.uri().scheme(), Some(&Scheme::HTTPS));
        if let Some(parts) = self.next_body.take() {
            *request.body_mut() = Body::new(parts);
        }
        let sent = self.sender.try_send_request(request);
        Box::pin(async move {
            sent.await.map_err(|mut error| {
                // hyper returns the request if and only if none of it was written.
                let is_unsent = error.take_message().is_some();
                let error = error.into_error();
                if is_unsent {
                    io::Error::other(RequestNotSent(error))
                } else {
                    io::Error::other(error)
                }
            })
        })
    }
}
