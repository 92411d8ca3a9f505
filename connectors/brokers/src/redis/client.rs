//! A Redis connection that sends commands and reads one reply for each.

use std::{io, mem, sync::Arc, time::Duration};

use hermod_connectors_kit::connection::transport::{self, TransportOptions, TransportStream};
use hermod_sdk::{ConnectorError, ErrorKind, Secret};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, split},
    sync::Mutex,
    time::timeout,
};

use super::{
    config::{RedisAddress, RedisServer},
    entry::field,
    error::{RedisErrorReply, into_result},
    protocol::{RedisPipeline, RespDecoder, RespValue},
};

/// A server that expects TLS closes a plaintext connection or never responds.
const TLS_REQUIRED_HINT: &str = ". If the server requires TLS, use `rediss://`";

/// A plaintext server mistakes the TLS handshake for a command and waits for the rest of it.
const TLS_UNSUPPORTED_HINT: &str = ". If the server does not use TLS on this port, use `redis://`";

/// Read buffer size in bytes.
const READ_BUFFER_BYTES: usize = 256 << 10;

/// The kind of deployment that a server belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RedisMode {
    Standalone,
    /// A primary that sentinels monitor.
    Monitored,
    Cluster,
    /// A sentinel itself.
    Sentinel,
}

/// A handle to a connection. Clones share it, one request at a time, and it closes when the last
/// clone is dropped.
#[derive(Clone)]
pub(crate) struct RedisConnection {
    session: Arc<Mutex<RespSession>>,
    timeout: Duration,
    endpoint: Arc<str>,
    address: Arc<RedisAddress>,
    mode: RedisMode,
    /// Whether the server was a replica when the connection was opened.
    is_replica: bool,
}

/// The socket and its protocol state.
struct RespSession {
    reader: ReadHalf<Box<dyn TransportStream>>,
    writer: WriteHalf<Box<dyn TransportStream>>,
    decoder: RespDecoder,
    /// Whether a request was abandoned before its reply arrived. That reply would be mistaken for
    /// the next request's.
    is_poisoned: bool,
}

impl RedisConnection {
    /// Connects to one server and authenticates.
    pub(crate) async fn open_at(
        server: &RedisServer,
        address: &RedisAddress,
    ) -> Result<Self, ConnectorError> {
        let endpoint = address.to_string();
        let connecting = Self::connect(server, address, &endpoint);
        let opened = timeout(server.timeout(), connecting).await;
        opened.unwrap_or_else(|_| {
            let hint = if address.is_encrypted {
                TLS_UNSUPPORTED_HINT
            } else {
                TLS_REQUIRED_HINT
            };
            let message = format!("`{endpoint}` did not respond in time{hint}");
            Err(ConnectorError::new(ErrorKind::Unavailable, message))
        })
    }

    async fn connect(
        server: &RedisServer,
        address: &RedisAddress,
        endpoint: &str,
    ) -> Result<Self, ConnectorError> {
        let options = TransportOptions {
            host: &address.host,
            port: address.port,
            is_encrypted: address.is_encrypted,
            tls: server.tls.as_ref(),
            proxy: server.proxy.as_ref(),
            plaintext_hint: TLS_UNSUPPORTED_HINT,
        };
        let (stream, _) = transport::open(&options).await?;
        let (reader, writer) = split(stream);
        let mut session = RespSession {
            reader,
            writer,
            decoder: RespDecoder::default(),
            is_poisoned: false,
        };
        let handshake_commands = handshake(server, address)?;
        let count = handshake_commands.count();
        let (mut replies, result) = session.exchange(handshake_commands).await;
        // An overloaded server sends an error and then closes the connection.
        let has_error_reply = matches!(replies.last(), Some(RespValue::Error(_)));
        result
            .or_else(|error| if has_error_reply { Ok(()) } else { Err(error) })
            .map_err(|error| {
                let hint = if address.is_encrypted {
                    ""
                } else {
                    TLS_REQUIRED_HINT
                };
                let message = format!("`{endpoint}` closed the connection{hint}");
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            })?;
        // `HELLO` and `CLIENT SETNAME` may fail: the server may be old, or the user restricted.
        let hello = replies.drain(replies.len().min(count - 2)..).next();
        let hello = hello.unwrap_or(RespValue::Nil);
        let mode = match field(&hello, "mode") {
            Some("cluster") => RedisMode::Cluster,
            Some("sentinel") => RedisMode::Sentinel,
            _ if server.sentinel_master.is_some() => RedisMode::Monitored,
            _ => RedisMode::Standalone,
        };
        let mut errors = replies
            .into_iter()
            .filter_map(|value| into_result(value).err());
        if let Some(error_reply) = errors.next() {
            return Err(login_error(&error_reply, endpoint));
        }
        Ok(Self {
            session: Arc::new(Mutex::new(session)),
            timeout: server.timeout(),
            endpoint: endpoint.into(),
            address: Arc::new(address.clone()),
            mode,
            is_replica: field(&hello, "role") == Some("replica"),
        })
    }

    pub(crate) fn address(&self) -> &RedisAddress {
        &self.address
    }

    pub(crate) fn mode(&self) -> RedisMode {
        self.mode
    }

    pub(crate) fn is_replica(&self) -> bool {
        self.is_replica
    }

    /// Returns whether a replica can take the server's place automatically.
    pub(crate) fn can_fail_over(&self) -> bool {
        matches!(self.mode, RedisMode::Monitored | RedisMode::Cluster)
    }

    /// Returns the command timeout.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Runs one command and returns an error reply as the inner `Err`.
    pub(crate) async fn try_query(
        &self,
        command: RedisPipeline,
        operation: &str,
    ) -> Result<Result<RespValue, RedisErrorReply>, ConnectorError> {
        self.query_with_timeout(command, operation, self.timeout)
            .await
    }

    /// Runs one command that may block on the server, with the given timeout.
    pub(crate) async fn query_with_timeout(
        &self,
        command: RedisPipeline,
        operation: &str,
        time_limit: Duration,
    ) -> Result<Result<RespValue, RedisErrorReply>, ConnectorError> {
        let mut replies = self.round_trip(command, operation, time_limit).await?;
        Ok(replies.pop().map_or(Ok(RespValue::Nil), into_result))
    }

    /// Runs one command.
    pub(crate) async fn query(
        &self,
        command: RedisPipeline,
        operation: &str,
    ) -> Result<RespValue, ConnectorError> {
        let reply = self.try_query(command, operation).await?;
        reply.map_err(|error_reply| error_reply.to_error(operation))
    }

    /// Runs pipelined commands and returns one result for each.
    pub(crate) async fn pipeline(
        &self,
        commands: RedisPipeline,
        operation: &str,
    ) -> Result<Vec<Result<RespValue, RedisErrorReply>>, ConnectorError> {
        let replies = self.round_trip(commands, operation, self.timeout).await?;
        Ok(replies.into_iter().map(into_result).collect())
    }

    async fn round_trip(
        &self,
        commands: RedisPipeline,
        operation: &str,
        time_limit: Duration,
    ) -> Result<Vec<RespValue>, ConnectorError> {
        let mut session = self.session.lock().await;
        let unavailable = |reason: &str| {
            let message = format!("{operation} failed: {reason}");
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        if mem::replace(&mut session.is_poisoned, true) {
            return Err(unavailable(&format!(
                "the connection to `{}` was lost",
                self.endpoint
            )));
        }
        let (mut replies, result) = timeout(time_limit, session.exchange(commands))
            .await
            .map_err(|_| unavailable(&format!("`{}` did not respond in time", self.endpoint)))?;
        let Err(error) = result else {
            session.is_poisoned = false;
            return Ok(replies);
        };
        Err(match replies.pop() {
            Some(RespValue::Error(error_reply)) => error_reply.to_error(operation),
            _ => unavailable(&format!("`{}` closed the connection", self.endpoint))
                .with_source(error),
        })
    }
}

impl RespSession {
    /// Sends commands and returns their replies, or the replies received before the connection was
    /// lost.
    async fn exchange(&mut self, commands: RedisPipeline) -> (Vec<RespValue>, io::Result<()>) {
        let count = commands.count();
        let bytes = commands.into_bytes();
        let send = async {
            self.writer.write_all(&bytes).await?;
            self.writer.flush().await
        };
        let mut replies = Vec::with_capacity(count);
        let receive = async {
            while replies.len() < count {
                let next = self.decoder.next_reply().map_err(io::Error::other)?;
                if let Some(value) = next {
                    replies.push(value);
                    continue;
                }
                let bytes = self.decoder.bytes_mut();
                bytes.reserve(READ_BUFFER_BYTES);
                if self.reader.read_buf(bytes).await? == 0 {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
            }
            Ok(())
        };
        // Read while writing: the server may send an error and close the connection before it has
        // read the whole request.
        let (written, received) = tokio::join!(send, receive);
        (replies, written.and(received))
    }
}

/// Returns the commands that set up a connection. The last two are allowed to fail.
fn handshake(
    server: &RedisServer,
    address: &RedisAddress,
) -> Result<RedisPipeline, ConnectorError> {
    let mut commands = RedisPipeline::default();
    if let Some(password) = &server.password {
        commands.cmd("AUTH");
        if let Some(user) = &server.username {
            commands.arg(user);
        }
        commands.arg(Secret::resolve(password)?);
    }
    if address.db != 0 {
        commands.cmd("SELECT").number(address.db);
    }
    commands.cmd("HELLO").arg("2");
    commands.cmd("CLIENT").arg("SETNAME").arg("hermod");
    Ok(commands)
}

/// I10: do not pass on the server's text, because its reply to an unknown command echoes the
/// password.
fn login_error(error_reply: &RedisErrorReply, endpoint: &str) -> ConnectorError {
    let auth_keywords = ["AUTH", "auth", "password"];
    if error_reply.code != "WRONGPASS"
        && !auth_keywords
            .iter()
            .any(|word| error_reply.detail.contains(word))
    {
        return error_reply.to_error(&format!("authenticating with `{endpoint}`"));
    }
    let message = format!("`{endpoint}` rejected the username or password");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .denied()
        .with_remedy("set `username` and `password` to the credentials of a Redis user")
}
