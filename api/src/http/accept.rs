//! The parts of an accept loop that the HTTP and gRPC listeners share: binding, the TLS handshake
//! and error handling.

use std::{io, net::SocketAddr, path::PathBuf, time::Duration};

use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::{
    tls::{HandshakeOutcome, Tls, TlsProfile, perform_handshake},
    transport::{ClientTransport, linger},
};
use crate::ErrorCode;

/// Delay after a failed `accept`, for example when the process is out of file descriptors.
pub(crate) const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Error returned when the server cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address is already in use.
    #[error("address `{address}` is already in use by another process")]
    InUse {
        /// The listen address.
        address: SocketAddr,
    },
    /// The address cannot be bound.
    #[error("cannot listen on `{address}`: {source}")]
    Unusable {
        /// The listen address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// Another process is listening on the Unix socket.
    #[error("socket `{}` is already in use by another process", path.display())]
    SocketInUse {
        /// The socket path.
        path: PathBuf,
    },
    /// The Unix socket cannot be created.
    #[error("cannot listen on socket `{}`: {source}", path.display())]
    SocketUnusable {
        /// The socket path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The server's metrics are already registered in the node's registry.
    #[error("cannot register the server metrics: {0}")]
    Metrics(#[from] prometheus::Error),
    /// The service descriptors for gRPC reflection cannot be decoded.
    #[error("cannot read the gRPC service descriptors: {reason}")]
    Descriptors {
        /// The underlying error.
        reason: String,
    },
}

impl BindError {
    /// Returns the error code shown to operators.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::InUse { .. } | Self::SocketInUse { .. } => ErrorCode::PortInUse,
            Self::Unusable { .. }
            | Self::SocketUnusable { .. }
            | Self::Metrics(_)
            | Self::Descriptors { .. } => ErrorCode::AddressUnusable,
        }
    }
}

pub(crate) fn log_task_panic(result: Result<(), tokio::task::JoinError>) {
    if let Err(error) = result
        && error.is_panic()
    {
        tracing::error!(%error, "connection task panicked; other connections are unaffected");
    }
}

/// Binds `address` and returns the listener with the actual local address.
pub(crate) async fn listen(address: SocketAddr) -> Result<(TcpListener, SocketAddr), BindError> {
    let to_bind_error = |source: io::Error| match source.kind() {
        io::ErrorKind::AddrInUse => BindError::InUse { address },
        _ => BindError::Unusable { address, source },
    };
    let listener = TcpListener::bind(address).await.map_err(to_bind_error)?;
    let address = listener.local_addr().map_err(to_bind_error)?;
    Ok((listener, address))
}

/// Performs the TLS handshake on a newly accepted connection. Returns `None` if it did not succeed.
pub(crate) async fn accept_tls(
    tls: &Tls,
    profile: TlsProfile,
    stream: tokio::net::TcpStream,
    stop: &CancellationToken,
) -> Option<ClientTransport> {
    let handshake = perform_handshake(tls.config(profile), stream);
    match stop.run_until_cancelled(handshake).await? {
        HandshakeOutcome::Secure(stream) => Some(ClientTransport::Tls(stream)),
        HandshakeOutcome::Plaintext(stream) => {
            linger(ClientTransport::Tcp(stream)).await;
            None
        }
        HandshakeOutcome::Closed => None,
    }
}
