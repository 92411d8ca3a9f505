//! Transports between nodes, and the TLS role of each side.

use std::{io, time::Duration};

use async_trait::async_trait;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::NodeTlsIdentity;

/// A bidirectional byte stream.
pub trait DuplexIo: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> DuplexIo for T {}

/// A connection over any transport. It is type-erased so that the protocol code is compiled only
/// once.
pub type BoxedIo = Box<dyn DuplexIo>;

/// Establishes connections.
#[async_trait]
pub trait PeerDialer: Send + Sync + 'static {
    /// Connects to an address.
    async fn dial(&self, address: &str) -> io::Result<BoxedIo>;

    /// Returns the connect timeout, including the handshake. Each call still waits only until its
    /// own deadline.
    fn patience(&self) -> Duration;
}

/// Connects directly over TCP.
pub(super) struct TcpDialer;

#[async_trait]
impl PeerDialer for TcpDialer {
    async fn dial(&self, address: &str) -> io::Result<BoxedIo> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    /// A node that takes longer to accept a member is effectively down.
    fn patience(&self) -> Duration {
        Duration::from_secs(1)
    }
}

/// Which side opened a connection. The dialer is the TLS client, regardless of which side makes the
/// calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionSide {
    /// This side dialed.
    Dialled,
    /// This side accepted.
    Accepted,
}

impl ConnectionSide {
    /// Performs the mutual TLS handshake, in which both sides prove that they know the cluster
    /// secret.
    pub(super) async fn tls_handshake(
        self,
        io: BoxedIo,
        identity: &NodeTlsIdentity,
    ) -> io::Result<TlsStream<BoxedIo>> {
        match self {
            Self::Dialled => {
                let name = NodeTlsIdentity::peer_name().map_err(io::Error::other)?;
                let connector = TlsConnector::from(identity.client());
                Ok(connector.connect(name, io).await?.into())
            }
            Self::Accepted => {
                let acceptor = TlsAcceptor::from(identity.server());
                Ok(acceptor.accept(io).await?.into())
            }
        }
    }
}
