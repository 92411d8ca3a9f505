//! The byte stream under a connection: plain TCP, TLS, or a Unix socket.

use std::{io, path::Path};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::connection::proxy::dial;
use hermod_sdk::{ConnectorError, ErrorKind};
use postgres_protocol::message::frontend;
use rustls::pki_types::ServerName;
use sha2::{Digest as _, Sha256, Sha384, Sha512};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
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
pub(crate) struct PgTransport {
    pub(crate) stream: Box<dyn ByteStream>,
    /// The channel binding data, if the stream is TLS and the server's certificate defines it.
    pub(crate) channel_binding: Option<Vec<u8>>,
}

pub(crate) trait ByteStream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> ByteStream for S {}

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
                return Ok(Self::plain(stream));
            }
            let address = server.address.map(|ip| ip.to_string());
            let host = address.as_deref().unwrap_or(&server.host);
            let stream = dial(settings.proxy.as_ref(), host, server.port).await;
            let mut stream = stream.map_err(to_error)?;
            stream.set_nodelay(true).map_err(to_error)?;
            settings.set_keepalive(&stream).map_err(to_error)?;
            if mode == SslMode::Disable {
                return Ok(Self::plain(stream));
            }
            let sends_ssl_request =
                settings.options.get_ssl_negotiation() == SslNegotiation::Postgres;
            if sends_ssl_request && !offers_tls(&mut stream).await.map_err(to_error)? {
                if mode == SslMode::Prefer {
                    return Ok(Self::plain(stream));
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
            Ok(Self {
                channel_binding: channel_binding(&stream),
                stream: Box::new(stream),
            })
        })
    }

    fn plain(stream: impl ByteStream + 'static) -> Self {
        Self {
            stream: Box::new(stream),
            channel_binding: None,
        }
    }
}

/// Returns the channel binding data: a hash of the server's certificate.
///
/// Source: RFC 5929, section 4.1: the hash function is that of the certificate's signature,
/// with SHA-256 replacing weaker ones.
fn channel_binding(stream: &TlsStream<TcpStream>) -> Option<Vec<u8>> {
    let certificate = stream.get_ref().1.peer_certificates()?.first()?;
    let parsed = Certificate::from_der(certificate).ok()?;
    Some(
        match parsed.signature_algorithm().oid.to_string().as_str() {
            // RSA and ECDSA with SHA-1 or SHA-256; then with SHA-384; then with SHA-512.
            "1.2.840.113549.1.1.5"
            | "1.2.840.10045.4.1"
            | "1.2.840.113549.1.1.11"
            | "1.2.840.10045.4.3.2" => Sha256::digest(certificate).to_vec(),
            "1.2.840.113549.1.1.12" | "1.2.840.10045.4.3.3" => Sha384::digest(certificate).to_vec(),
            "1.2.840.113549.1.1.13" | "1.2.840.10045.4.3.4" => Sha512::digest(certificate).to_vec(),
            // Other algorithms, such as Ed25519, define no hash function.
            _ => return None,
        },
    )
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
