//! The byte stream under a connection: plain TCP, TLS, or a Unix socket.

use std::{
    io,
    path::Path,
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::connection::proxy::dial;
use hermod_sdk::{ConnectorError, ErrorKind};
use postgres_protocol::message::frontend;
use rustls::pki_types::ServerName;
use sha2::{Digest as _, Sha256, Sha384, Sha512};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf},
    net::{TcpStream, UnixStream},
};
use tokio_postgres::{
    config::{SslMode, SslNegotiation},
    tls::MakeTlsConnect,
};
use tokio_rustls::client::TlsStream;
use x509_cert::{Certificate, der::Decode as _};

use crate::{
    config::address::{PgConnectSettings, PgHost},
    error::hints,
};

/// A stream to a server.
pub(crate) enum PgTransport {
    Plain(TcpStream),
    Unix(UnixStream),
    Tls(Box<TlsStream<TcpStream>>),
}

impl PgTransport {
    /// Connects to a server, and negotiates TLS as `mode` says.
    pub(crate) fn open<'a>(
        settings: &'a PgConnectSettings,
        server: &'a PgHost,
        mode: SslMode,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let to_error = |error| connect_error(server, error);
            if server.is_unix_socket() {
                let socket = Path::new(&server.host).join(format!(".s.PGSQL.{}", server.port));
                let stream = UnixStream::connect(socket).await.map_err(to_error)?;
                return Ok(Self::Unix(stream));
            }
            let address = server.address.map(|ip| ip.to_string());
            let host = address.as_deref().unwrap_or(&server.host);
            let stream = dial(settings.proxy.as_ref(), host, server.port).await;
            let mut stream = stream.map_err(to_error)?;
            stream.set_nodelay(true).map_err(to_error)?;
            settings.set_keepalive(&stream).map_err(to_error)?;
            if mode == SslMode::Disable {
                return Ok(Self::Plain(stream));
            }
            let sends_ssl_request =
                settings.options.get_ssl_negotiation() == SslNegotiation::Postgres;
            if sends_ssl_request && !offers_tls(&mut stream).await.map_err(to_error)? {
                if mode == SslMode::Prefer {
                    return Ok(Self::Plain(stream));
                }
                return Err(hints::tls_unsupported(&server.display_name()));
            }
            let mut tls = settings.tls.clone();
            // Reuse the driver's TLS connector, which holds the configured roots and client
            // certificate.
            let driver = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut tls, &server.host);
            let Ok(driver) = driver;
            let name = ServerName::try_from(server.host.clone()).map_err(|error| {
                let message = format!("`{}` is not a valid TLS server name", server.host);
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_source(error)
            })?;
            let stream = driver
                .0
                .connector
                .connect(name, stream)
                .await
                .map_err(to_error)?;
            Ok(Self::Tls(Box::new(stream)))
        })
    }

    /// Returns the channel binding data: a hash of the server's certificate.
    ///
    /// Source: RFC 5929, section 4.1: the hash function is that of the certificate's signature,
    /// with SHA-256 replacing weaker ones.
    pub(crate) fn channel_binding(&self) -> Option<Vec<u8>> {
        let Self::Tls(stream) = self else {
            return None;
        };
        let certificate = stream.get_ref().1.peer_certificates()?.first()?;
        let algorithm = Certificate::from_der(certificate).ok()?.signature_algorithm;
        Some(match algorithm.oid.to_string().as_str() {
            // RSA and ECDSA with SHA-1 or SHA-256; then with SHA-384; then with SHA-512.
            "1.2.840.113549.1.1.5"
            | "1.2.840.10045.4.1"
            | "1.2.840.113549.1.1.11"
            | "1.2.840.10045.4.3.2" => Sha256::digest(certificate).to_vec(),
            "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" => Sha384::digest(certificate).to_vec(),
            "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" => Sha512::digest(certificate).to_vec(),
            // Other algorithms, such as Ed25519, define no hash function.
            _ => return None,
        })
    }
}

impl AsyncRead for PgTransport {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Unix(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(stream).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for PgTransport {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write(cx, bytes),
            Self::Unix(stream) => Pin::new(stream).poll_write(cx, bytes),
            Self::Tls(stream) => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Self::Unix(stream) => Pin::new(stream).poll_flush(cx),
            Self::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Self::Unix(stream) => Pin::new(stream).poll_shutdown(cx),
            Self::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

/// Sends an `SSLRequest` and returns whether the server accepts it.
async fn offers_tls(stream: &mut TcpStream) -> io::Result<bool> {
    let mut request = bytes::BytesMut::new();
    frontend::ssl_request(&mut request);
    stream.write_all(&request).await?;
    // Read exactly one byte: anything after it is part of the TLS handshake.
    Ok(stream.read_u8().await? == b'S')
}

pub(crate) fn connect_error(server: &PgHost, error: io::Error) -> ConnectorError {
    hints::connect_failure(&server.display_name(), &error).with_source(error)
}
