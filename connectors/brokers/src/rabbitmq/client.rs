//! An AMQP connection. Hermod opens the socket, the client library runs the protocol, and it is
//! never reconnected.

mod runtime;
pub(crate) mod sanitizer;

use std::{
    io,
    net::Shutdown,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use async_compat::Compat;
use futures_util::future::BoxFuture;
use hermod_connectors_kit::connection::transport::{self, TransportOptions, TransportStream};
use hermod_sdk::{ConnectorError, ErrorKind, Secret, internal::Opaque};
use lapin::{
    AsyncTcpStream, Channel, Connection, ConnectionProperties,
    uri::{AMQPAuthority, AMQPQueryString, AMQPScheme, AMQPUri, AMQPUserInfo},
};
use socket2::Socket;
use tokio::{sync::watch, time::timeout};

use super::{
    config::{AmqpEndpoint, RabbitmqAccess},
    error,
};
use runtime::runtime;
use sanitizer::{DefectLog, SanitizedStream};

/// Heartbeat interval, in seconds. A peer that misses two heartbeats is considered dead.
const HEARTBEAT_S: u16 = 10;

const TLS_REQUIRED_HINT: &str = ". If the server requires TLS, use `amqps://`";

const NO_TLS_HINT: &str = ". If the server does not use TLS on this port, use `amqp://`";

/// A connection that is closed when this value is dropped.
pub(crate) struct AmqpClient {
    connection: Opaque<Connection>,
    timeout: Duration,
    server: Arc<str>,
    socket: Socket,
    pub(crate) defects: DefectLog,
    _alive: watch::Sender<()>,
}

/// I4: shuts down the socket directly. The library would cancel the consumers before closing the
/// connection, and in between a quorum queue would deliver newer messages to the next consumer
/// before this one's are requeued.
impl Drop for AmqpClient {
    fn drop(&mut self) {
        // The socket may already be closed.
        self.socket.shutdown(Shutdown::Both).ok();
    }
}

impl AmqpClient {
    /// Connects and logs in.
    pub(crate) async fn open(access: &RabbitmqAccess) -> Result<Self, ConnectorError> {
        let address = access.address()?;
        let server = format!("{}:{}", address.host, address.port);
        let result = timeout(access.timeout(), Self::connect(access, address, &server)).await;
        result.unwrap_or_else(|_| {
            let message = format!("`{server}` did not respond in time");
            Err(ConnectorError::new(ErrorKind::Unavailable, message))
        })
    }

    fn connect<'a>(
        access: &'a RabbitmqAccess,
        address: AmqpEndpoint,
        server: &'a str,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let password = access.password.as_ref().map(Secret::resolve).transpose()?;
            let guest = || "guest".to_owned();
            let userinfo = AMQPUserInfo {
                username: access.username.clone().unwrap_or_else(guest),
                password: password.unwrap_or_else(guest),
            };
            let transport = TransportOptions {
                host: &address.host,
                port: address.port,
                is_encrypted: address.is_encrypted,
                tls: access.tls.as_ref(),
                proxy: access.proxy.as_ref(),
                plaintext_hint: NO_TLS_HINT,
            };
            let (stream, socket) = transport::open(&transport).await?;
            let defects = DefectLog::default();
            let stream: Box<dyn TransportStream> =
                Box::new(SanitizedStream::new(stream, defects.clone()));
            let hint = if address.is_encrypted {
                ""
            } else {
                TLS_REQUIRED_HINT
            };
            // Give the library a single socket, so that it cannot reconnect by itself.
            let stream = Mutex::new(Some(stream));
            let connect = async move |_, _| {
                let mut stream = stream.lock().unwrap_or_else(PoisonError::into_inner);
                let stream = stream.take().map(Compat::new);
                let not_connected = || io::Error::from(io::ErrorKind::NotConnected);
                Ok(AsyncTcpStream::Plain(stream.ok_or_else(not_connected)?))
            };
            let uri = AMQPUri {
                scheme: AMQPScheme::AMQP,
                authority: AMQPAuthority {
                    userinfo,
                    host: address.host,
                    port: address.port,
                },
                vhost: address.vhost,
                query: AMQPQueryString {
                    heartbeat: Some(HEARTBEAT_S),
                    ..AMQPQueryString::default()
                },
            };
            let properties = ConnectionProperties::default().with_connection_name("hermod".into());
            let (alive, _) = watch::channel(());
            let connection = Connection::connector(uri, runtime(&alive), connect, properties).await;
            let connection =
                connection.map_err(|error| error::login_error(&error, server, hint))?;
            Ok(Self {
                connection: Opaque::new(connection),
                timeout: access.timeout(),
                server: server.into(),
                socket,
                defects,
                _alive: alive,
            })
        })
    }

    /// Opens a channel. A channel error closes only that channel.
    pub(crate) async fn channel(&self) -> Result<Opaque<Channel>, ConnectorError> {
        let open = self.connection.create_channel();
        self.request("opening a channel", open)
            .await
            .map(Opaque::new)
    }

    /// Waits for the server's response, with a timeout.
    pub(crate) fn request<'a, T>(
        &'a self,
        operation: &'a str,
        request: impl Future<Output = lapin::Result<T>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, ConnectorError>> {
        let response = timeout(self.timeout, request);
        Box::pin(async move {
            match response.await {
                Ok(response) => response.map_err(|error| error::connector_error(&error, operation)),
                Err(_) => Err(self.timeout_error(operation)),
            }
        })
    }

    fn timeout_error(&self, operation: &str) -> ConnectorError {
        let blocked = if self.connection.status().blocked() {
            ": it is blocking publishers because it is low on memory or disk space"
        } else {
            ""
        };
        let message = format!(
            "{operation} failed: `{}` did not respond in time{blocked}",
            self.server
        );
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    /// Returns an error if the connection has been lost.
    pub(crate) fn check(&self) -> Result<(), ConnectorError> {
        if self.connection.status().connected() {
            return Ok(());
        }
        let message = format!("the connection to `{}` was lost", self.server);
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Closes the connection gracefully, if it is still open.
    pub(crate) async fn close(&self) {
        let close = self.connection.close(200, "OK".into());
        // Ignore errors: dropping this value closes the connection anyway.
        self.request("closing", close).await.ok();
    }
}
