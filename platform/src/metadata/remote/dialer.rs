//! Connects to a platform's HTTP port over plain TCP, TLS or a Unix socket.

use std::{
    fmt, io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use hermod_api::{
    CallDirection, ErrorCode, WORKER_PATH, begin_worker_connection,
    internal::begin_worker_websocket, request_token_file,
};
use hermod_host::{
    client::{self, ServerAddress},
    error::CommandError,
};
use hermod_storage::channel::{BoxedIo, PeerDialer};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;

/// Timeout for connecting, including any load balancer and the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct PlatformDialer {
    servers: Vec<ServerAddress>,
    /// Index of the server that last responded.
    current: AtomicUsize,
    direction: CallDirection,
    tls: Arc<ClientConfig>,
}

impl PlatformDialer {
    /// Parses the URLs of a platform's nodes, or of a load balancer in front of them.
    pub(super) fn new(
        addresses: &[String],
        direction: CallDirection,
    ) -> Result<Self, CommandError> {
        let servers = addresses
            .iter()
            .map(|address| ServerAddress::parse(address));
        let servers: Vec<_> = servers.collect::<Result<_, _>>().map_err(|failure| {
            let message = format!("`platform_url`: {}", failure.message);
            CommandError::new(ErrorCode::Configuration, message)
        })?;
        let encrypted = servers.iter().any(ServerAddress::is_encrypted);
        let mut tls = client::client_config(encrypted)?;
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self {
            servers,
            current: AtomicUsize::new(0),
            direction,
            tls: Arc::new(tls),
        })
    }

    /// Asks a platform on this host for the path of its registration token file.
    ///
    /// # Errors
    /// The error kind is `Other` if the platform responds with anything else.
    pub(super) async fn token_file(&self) -> io::Result<PathBuf> {
        let server = self.server();
        let stream = self.connect(server).await?;
        let (host, path) = request_target(server);
        request_token_file(stream, (&host, &path)).await
    }

    fn server(&self) -> &ServerAddress {
        let index = self.current.load(Ordering::Relaxed) % self.servers.len();
        #[expect(
            clippy::indexing_slicing,
            reason = "the index is taken modulo the length"
        )]
        &self.servers[index]
    }

    /// Opens a WebSocket, or asks a platform that knows none for the upgrade of its release.
    async fn upgrade(&self, server: &ServerAddress) -> io::Result<BoxedIo> {
        let (host, path) = request_target(server);
        let stream = self.connect(server).await?;
        match begin_worker_websocket(stream, (&host, &path), self.direction).await {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                let stream = self.connect(server).await?;
                begin_worker_connection(stream, (&host, &path), self.direction).await
            }
            opened => opened,
        }
    }

    async fn connect(&self, server: &ServerAddress) -> io::Result<BoxedIo> {
        if let Some(path) = server.socket() {
            return Ok(Box::new(UnixStream::connect(path).await?));
        }
        let (host, port) = server.endpoint();
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        if !server.is_encrypted() {
            return Ok(Box::new(stream));
        }
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let connector = TlsConnector::from(self.tls.clone());
        Ok(Box::new(connector.connect(name, stream).await?))
    }
}

/// Returns the host and path of the worker connection request.
fn request_target(server: &ServerAddress) -> (String, String) {
    let url = server.api(&[WORKER_PATH]);
    (url.authority().to_owned(), url.path().to_owned())
}

impl fmt::Display for PlatformDialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers: Vec<_> = self
            .servers
            .iter()
            .map(|server| format!("`{server}`"))
            .collect();
        f.write_str(&servers.join(", "))
    }
}

#[async_trait]
impl PeerDialer for PlatformDialer {
    async fn dial(&self, _: &str) -> io::Result<BoxedIo> {
        let dialed = self.upgrade(self.server()).await;
        if dialed.is_err() {
            // Try another platform node next.
            self.current.fetch_add(1, Ordering::Relaxed);
        }
        dialed
    }

    fn patience(&self) -> Duration {
        CONNECT_TIMEOUT
    }
}
