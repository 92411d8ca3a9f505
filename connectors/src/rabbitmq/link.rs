//! A connection: opened here, spoken over by the client library, and never mended.

use std::{
    io,
    net::Shutdown,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use async_compat::Compat;
use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, ErrorKind, Secret};
use lapin::{
    AsyncTcpStream, Channel, Connection, ConnectionProperties,
    uri::{AMQPAuthority, AMQPQueryString, AMQPScheme, AMQPUri, AMQPUserInfo},
};
use socket2::Socket;
use tokio::{sync::watch, time::timeout};

use super::{
    access::{Address, RabbitmqAccess},
    failure,
    held::Held,
    runtime::runtime,
    sanitizer::{DefectLog, SanitizedStream},
};
use crate::connection::wire::{self, Way, Wire};

/// Both sides give signs of life so often, in seconds. One that misses two of them is gone.
const HEARTBEAT: u16 = 10;

const WANTS_TLS: &str = "; if the server wants TLS, write `amqps://`";

const NO_TLS: &str = "; if the server speaks no TLS there, write `amqp://`";

/// A connection, which ends with this value.
pub(super) struct Link {
    connection: Held<Connection>,
    limit: Duration,
    place: Arc<str>,
    socket: Socket,
    pub(super) defects: DefectLog,
    _held: watch::Sender<()>,
}

/// I4: the library would first end the consumers and then the connection. In between a quorum queue gives newer messages to the next
/// consumer, while those that this one has are not back yet.
impl Drop for Link {
    fn drop(&mut self) {
        // It may have ended before.
        self.socket.shutdown(Shutdown::Both).ok();
    }
}

impl Link {
    /// Connects and logs in.
    pub(super) async fn open(access: &RabbitmqAccess) -> Result<Self, ConnectorError> {
        let address = access.address()?;
        let place = format!("{}:{}", address.host, address.port);
        let opened = timeout(access.limit(), Self::connect(access, address, &place)).await;
        opened.unwrap_or_else(|_| {
            let message = format!("`{place}` did not answer in time");
            Err(ConnectorError::new(ErrorKind::Unavailable, message))
        })
    }

    fn connect<'a>(
        access: &'a RabbitmqAccess,
        address: Address,
        place: &'a str,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let password = access.password.as_ref().map(Secret::resolve).transpose()?;
            let usual = || "guest".to_owned();
            let userinfo = AMQPUserInfo {
                username: access.username.clone().unwrap_or_else(usual),
                password: password.unwrap_or_else(usual),
            };
            let way = Way {
                host: &address.host,
                port: address.port,
                is_encrypted: address.is_encrypted,
                tls: access.tls.as_ref(),
                proxy: access.proxy.as_ref(),
                without_tls: NO_TLS,
            };
            let (stream, socket) = wire::open(&way).await?;
            let defects = DefectLog::default();
            let stream: Box<dyn Wire> = Box::new(SanitizedStream::new(stream, defects.clone()));
            let hint = if address.is_encrypted { "" } else { WANTS_TLS };
            // The library would connect again by itself: it is given one connection.
            let stream = Mutex::new(Some(stream));
            let connect = async move |_, _| {
                let mut stream = stream.lock().unwrap_or_else(PoisonError::into_inner);
                let stream = stream.take().map(Compat::new);
                let gone = || io::Error::from(io::ErrorKind::NotConnected);
                Ok(AsyncTcpStream::Plain(stream.ok_or_else(gone)?))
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
                    heartbeat: Some(HEARTBEAT),
                    ..AMQPQueryString::default()
                },
            };
            let properties = ConnectionProperties::default().with_connection_name("hermod".into());
            let (held, _) = watch::channel(());
            let connection = Connection::connector(uri, runtime(&held), connect, properties).await;
            let connection = connection.map_err(|error| failure::of_login(&error, place, hint))?;
            Ok(Self {
                connection: Held::new(connection),
                limit: access.limit(),
                place: place.into(),
                socket,
                defects,
                _held: held,
            })
        })
    }

    /// Opens a channel: what the server refuses there ends it, and leaves the others alone.
    pub(super) async fn channel(&self) -> Result<Held<Channel>, ConnectorError> {
        let opening = self.connection.create_channel();
        self.ask("opening a channel", opening).await.map(Held::new)
    }

    /// Waits for an answer of the server.
    pub(super) fn ask<'a, T>(
        &'a self,
        doing: &'a str,
        question: impl Future<Output = lapin::Result<T>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, ConnectorError>> {
        let answer = timeout(self.limit, question);
        Box::pin(async move {
            match answer.await {
                Ok(answer) => answer.map_err(|error| failure::error(&error, doing)),
                Err(_) => Err(self.late(doing)),
            }
        })
    }

    fn late(&self, doing: &str) -> ConnectorError {
        let blocked = if self.connection.status().blocked() {
            ": it takes no messages while its memory or disk is short"
        } else {
            ""
        };
        let message = format!(
            "{doing} failed: `{}` did not answer in time{blocked}",
            self.place
        );
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    /// Fails if the connection is gone.
    pub(super) fn check(&self) -> Result<(), ConnectorError> {
        if self.connection.status().connected() {
            return Ok(());
        }
        let message = format!("the connection to `{}` is lost", self.place);
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Says goodbye, if somebody is there to hear it.
    pub(super) async fn close(&self) {
        let closing = self.connection.close(200, "OK".into());
        // Whatever comes of it, the connection ends with this value.
        self.ask("closing", closing).await.ok();
    }
}
