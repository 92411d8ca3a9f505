//! Transport for client libraries that implement only the protocol, using the proxy and TLS support
//! that all connectors share.

use std::io;

use hermod_sdk::ConnectorError;
use socket2::{SockRef, Socket};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{
    access::TlsSettings,
    handshake::{connect_error, connect_tls},
    keepalive::set_default_keepalive,
    proxy::{ProxySettings, dial},
};

/// A TCP or TLS stream.
pub trait TransportStream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> TransportStream for T {}

/// A server's address and how to connect to it.
pub struct TransportOptions<'a> {
    /// Host name or address of the server.
    pub host: &'a str,
    /// Port of the server.
    pub port: u16,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
    /// TLS settings, if the defaults do not apply.
    pub tls: Option<&'a TlsSettings>,
    /// The proxy to connect through.
    pub proxy: Option<&'a ProxySettings>,
    /// Error hint for a server that does not support TLS.
    pub plaintext_hint: &'static str,
}

/// Connects to the server. Also returns a duplicate of the socket, so that callers can shut the
/// connection down regardless of what the library does with it.
pub async fn open(
    options: &TransportOptions<'_>,
) -> Result<(Box<dyn TransportStream>, Socket), ConnectorError> {
    let address = format!("{}:{}", options.host, options.port);
    let proxy = options.proxy.map(ProxySettings::open).transpose()?;
    let stream = dial(proxy.as_ref(), options.host, options.port).await;
    let stream = stream.and_then(|stream| {
        stream.set_nodelay(true)?;
        set_default_keepalive(&stream)?;
        let socket = SockRef::from(&stream).try_clone()?;
        Ok((stream, socket))
    });
    let (stream, socket) = stream.map_err(|error| {
        let hint = match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                ". Check that the server is running and that the host and port are correct"
            }
            _ => "",
        };
        connect_error(&address, hint, error)
    })?;
    let transport: Box<dyn TransportStream> = if options.is_encrypted {
        let host = (options.host, &*address);
        Box::new(connect_tls(options.tls, host, options.plaintext_hint, stream).await?)
    } else {
        Box::new(stream)
    };
    Ok((transport, socket))
}
