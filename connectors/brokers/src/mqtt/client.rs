//! A broker connection that never reconnects on its own.
//!
//! Whoever opens the next connection recovers in-flight messages from the broker's session and from
//! locally stored state. An acknowledgment is never sent on a different connection than the packet
//! it answers.

use std::{io, time::Duration};

use bytes::{Bytes, BytesMut};
use hermod_connectors_kit::connection::{
    handshake::{connect_error, connect_tls},
    keepalive::set_default_keepalive,
    proxy::{ProxySettings, dial},
};
use hermod_sdk::{ConnectorError, ErrorKind, Secret};
use mqttbytes_core::primitives::Error;
use tokio::{
    io::{
        AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadHalf, WriteHalf, split,
    },
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep_until, timeout},
};

use super::{
    config::MqttAccess,
    error,
    packet::{
        ConnectPacket, DISCONNECT, IncomingMqttPacket, MqttVersion, PINGREQ,
        properties::{
            MAXIMUM_PACKET_SIZE, MAXIMUM_QOS, MqttProperties, MqttPropertyValue, RECEIVE_MAXIMUM,
            RETAIN_AVAILABLE, SERVER_KEEP_ALIVE, SESSION_EXPIRY,
        },
    },
};

/// Hint for plaintext connections: a TLS-only broker closes them or stays silent.
const TLS_REQUIRED_HINT: &str = ". If the broker requires TLS, use `mqtts://`";

/// Hint for TLS connections: a plaintext broker mistakes the handshake for a bad packet and
/// disconnects.
const TLS_UNSUPPORTED_HINT: &str = ". If the broker does not use TLS on that port, use `mqtt://`";

/// Timeout for flushing queued packets on close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Capacity of the outgoing packet queue.
const SEND_QUEUE_CAPACITY: usize = 64;
/// Target size of one write.
const WRITE_BYTES: usize = 64 << 10;
/// Target size of one read.
const READ_BYTES: usize = 32 << 10;

trait MqttTransport: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> MqttTransport for T {}

/// The client ID and session settings for a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MqttClientOptions<'a> {
    pub(crate) id: &'a str,
    /// How long the broker should keep the session after a disconnect, in seconds; `None` for no
    /// session.
    pub(crate) session_expiry_s: Option<u32>,
    /// Maximum number of unacknowledged messages that the broker may send (version 5 only).
    pub(crate) receive_max: u16,
}

/// The limits and features that the broker announced.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MqttBrokerCapabilities {
    /// Whether the broker resumed an existing session.
    pub(crate) session_present: bool,
    /// How long the broker keeps the session, in seconds, if it announced that.
    pub(crate) session_expiry_s: Option<u32>,
    /// Maximum number of unacknowledged messages that the broker accepts.
    pub(crate) receive_max: u16,
    pub(crate) max_packet_bytes: Option<u32>,
    pub(crate) max_qos: u8,
    pub(crate) retain_available: bool,
}

pub(crate) struct MqttConnection {
    pub(crate) version: MqttVersion,
    pub(crate) capabilities: MqttBrokerCapabilities,
    endpoint: String,
    client_id: String,
    /// A hint about what may be wrong with the URL.
    hint: &'static str,
    reader: ReadHalf<Box<dyn MqttTransport>>,
    read_buffer: BytesMut,
    /// When data was last received from the broker.
    last_received: Instant,
    /// How long the broker may be silent. It is pinged more often than that.
    idle_timeout: Duration,
    response_timeout: Duration,
    sender: mpsc::Sender<Bytes>,
    writer: JoinSet<()>,
}

impl MqttConnection {
    /// Connects and authenticates.
    pub(crate) async fn open(
        access: &MqttAccess,
        options: MqttClientOptions<'_>,
    ) -> Result<Self, ConnectorError> {
        let address = access.address()?;
        let endpoint = format!("{}:{}", address.host, address.port);
        let hint = if address.is_encrypted {
            TLS_UNSUPPORTED_HINT
        } else {
            TLS_REQUIRED_HINT
        };
        let attempt = async {
            let stream = connect(access, &endpoint).await?;
            Self::handshake(access, options, stream, &endpoint, hint).await
        };
        let result = timeout(access.timeout(), attempt).await;
        result.unwrap_or_else(|_| {
            let message = format!("timed out connecting to `{endpoint}`{hint}");
            Err(ConnectorError::new(ErrorKind::Unavailable, message))
        })
    }

    async fn handshake(
        access: &MqttAccess,
        options: MqttClientOptions<'_>,
        stream: Box<dyn MqttTransport>,
        endpoint: &str,
        hint: &'static str,
    ) -> Result<Self, ConnectorError> {
        let password = access.password.as_ref().map(Secret::resolve).transpose()?;
        let connect_packet = ConnectPacket {
            client_id: options.id,
            is_clean: options.session_expiry_s.is_none(),
            keep_alive_s: access.keepalive,
            username: access.username.as_deref(),
            password: password.as_deref(),
            properties: MqttProperties(vec![
                (
                    SESSION_EXPIRY,
                    MqttPropertyValue::Number(options.session_expiry_s.unwrap_or(0)),
                ),
                (
                    RECEIVE_MAXIMUM,
                    MqttPropertyValue::Number(options.receive_max.into()),
                ),
            ]),
        };
        let connect_packet = access.version.connect(&connect_packet).map_err(|error| {
            let message = "cannot encode the client ID, username or password";
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_source(error)
        })?;
        let (reader, mut writer) = split(stream);
        let on_error = |error| connect_error(endpoint, hint, error);
        writer.write_all(&connect_packet).await.map_err(on_error)?;
        writer.flush().await.map_err(on_error)?;
        let (sender, packets) = mpsc::channel(SEND_QUEUE_CAPACITY);
        let mut connection = Self {
            version: access.version,
            capabilities: MqttBrokerCapabilities::from_connack(false, &MqttProperties::default()),
            endpoint: endpoint.to_owned(),
            client_id: options.id.to_owned(),
            hint,
            reader,
            read_buffer: BytesMut::new(),
            last_received: Instant::now(),
            idle_timeout: access.timeout(),
            response_timeout: access.timeout(),
            sender,
            writer: JoinSet::new(),
        };
        let IncomingMqttPacket::ConnAck {
            session_present,
            reason,
            properties,
        } = connection.recv().await?
        else {
            return Err(connection.unexpected_packet_error());
        };
        if reason.code != 0 {
            return Err(error::connack_error(
                endpoint,
                access.version,
                options.id,
                &reason,
            ));
        }
        connection.capabilities =
            MqttBrokerCapabilities::from_connack(session_present, &properties);
        let keep_alive = properties.number(SERVER_KEEP_ALIVE);
        let keep_alive = keep_alive.unwrap_or(access.keepalive.into()).max(1);
        let keep_alive = Duration::from_secs(keep_alive.into());
        connection.idle_timeout = keep_alive + access.timeout();
        connection
            .writer
            .spawn(write_loop(writer, packets, keep_alive / 2));
        Ok(connection)
    }

    /// Queues a packet for sending.
    pub(crate) async fn send(&self, packet: Bytes) -> Result<(), ConnectorError> {
        let result = timeout(self.response_timeout, self.sender.send(packet)).await;
        match result {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(self.connection_error("was lost")),
            Err(_) => Err(self.connection_error("timed out while sending")),
        }
    }

    /// Waits for the next packet, including ping responses.
    ///
    /// # Cancel safety
    /// Received bytes stay buffered for the next call.
    pub(crate) async fn recv(&mut self) -> Result<IncomingMqttPacket, ConnectorError> {
        loop {
            match self.version.read(&mut self.read_buffer) {
                Ok(Some(IncomingMqttPacket::Disconnect(reason))) => {
                    return Err(error::disconnect_error(
                        &self.endpoint,
                        &self.client_id,
                        &reason,
                    ));
                }
                Ok(Some(packet)) => return Ok(packet),
                Ok(None) => {}
                Err(error) => return Err(self.decode_error(error)),
            }
            self.read_buffer.reserve(READ_BYTES);
            // Read pending data before checking the idle timeout, because backpressure may have
            // delayed reading.
            let read = tokio::select! {
                biased;
                read = self.reader.read_buf(&mut self.read_buffer) => read,
                () = sleep_until(self.last_received + self.idle_timeout) => return Err(self.connection_error("timed out without traffic from the broker")),
            };
            match read {
                Ok(0) => return Err(self.closed_error()),
                Ok(_) => self.last_received = Instant::now(),
                Err(error) => return Err(self.connection_error("was lost").with_source(error)),
            }
        }
    }

    /// Waits for a broker response, up to the timeout. Ping responses do not count.
    pub(crate) async fn recv_response(&mut self) -> Result<IncomingMqttPacket, ConnectorError> {
        let limit = self.response_timeout;
        let response = async {
            loop {
                match self.recv().await? {
                    IncomingMqttPacket::PingResp => {}
                    packet => return Ok(packet),
                }
            }
        };
        match timeout(limit, response).await {
            Ok(packet) => packet,
            Err(_) => Err(self.connection_error("timed out waiting for a response")),
        }
    }

    /// Flushes queued packets and disconnects gracefully.
    pub(crate) async fn close(&mut self) {
        if self.send(DISCONNECT).await.is_ok() {
            // The writer task exits after sending DISCONNECT.
            timeout(CLOSE_TIMEOUT, self.writer.join_next()).await.ok();
        }
        self.writer.abort_all();
    }

    /// Returns the error for a connection closed without DISCONNECT, which brokers cannot send in
    /// version 3.1.1.
    fn closed_error(&self) -> ConnectorError {
        let error = self.connection_error("was closed by the broker");
        if self.is_connecting() {
            return error;
        }
        let client_id = &self.client_id;
        let message = format!(
            "{error}. If this keeps happening, another client is using the client ID `{client_id}`"
        );
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    /// Returns whether the CONNACK is still outstanding.
    fn is_connecting(&self) -> bool {
        self.writer.is_empty()
    }

    fn connection_error(&self, what_happened: &str) -> ConnectorError {
        let hint = if self.is_connecting() { self.hint } else { "" };
        let message = format!(
            "the connection to `{}` {what_happened}{hint}",
            self.endpoint
        );
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn decode_error(&self, error: Error) -> ConnectorError {
        self.connection_error("received an invalid MQTT packet")
            .with_source(error)
    }

    /// Returns the error for an unexpected packet from the broker.
    pub(crate) fn unexpected_packet_error(&self) -> ConnectorError {
        let message = format!("`{}` sent an unexpected packet", self.endpoint);
        ConnectorError::new(ErrorKind::Unavailable, message)
    }
}

impl MqttBrokerCapabilities {
    fn from_connack(session_present: bool, properties: &MqttProperties) -> Self {
        let number = |id| properties.number(id);
        Self {
            session_present,
            session_expiry_s: number(SESSION_EXPIRY),
            receive_max: number(RECEIVE_MAXIMUM).map_or(u16::MAX, |max| max as u16),
            max_packet_bytes: number(MAXIMUM_PACKET_SIZE),
            max_qos: number(MAXIMUM_QOS).map_or(2, |max| max as u8),
            retain_available: number(RETAIN_AVAILABLE) != Some(0),
        }
    }
}

async fn connect(
    access: &MqttAccess,
    endpoint: &str,
) -> Result<Box<dyn MqttTransport>, ConnectorError> {
    let address = access.address()?;
    let proxy = access.proxy.as_ref().map(ProxySettings::open).transpose()?;
    let stream = dial(proxy.as_ref(), &address.host, address.port).await;
    let stream = stream.and_then(|stream| {
        stream.set_nodelay(true)?;
        set_default_keepalive(&stream)?;
        Ok(stream)
    });
    let stream = stream.map_err(|error| {
        let hint = match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                ". Check that the broker is running and that the host and port are correct"
            }
            _ => "",
        };
        connect_error(endpoint, hint, error)
    })?;
    if !address.is_encrypted {
        return Ok(Box::new(stream));
    }
    let host = (&*address.host, endpoint);
    let stream = connect_tls(access.tls.as_ref(), host, TLS_UNSUPPORTED_HINT, stream).await?;
    Ok(Box::new(stream))
}

/// Sends queued packets and keep-alive pings, even while nothing is being read. Exits when the
/// connection closes or all senders are dropped.
async fn write_loop(
    mut stream: WriteHalf<Box<dyn MqttTransport>>,
    mut packets: mpsc::Receiver<Bytes>,
    ping_interval: Duration,
) {
    let mut buffer = BytesMut::new();
    let mut next_ping = Instant::now() + ping_interval;
    let mut is_done = false;
    while !is_done {
        buffer.clear();
        tokio::select! {
            packet = packets.recv() => match packet {
                Some(packet) => {
                    is_done = packet == DISCONNECT;
                    buffer.extend_from_slice(&packet);
                }
                None => break,
            },
            () = sleep_until(next_ping) => {
                buffer.extend_from_slice(&PINGREQ);
                next_ping = Instant::now() + ping_interval;
            }
        }
        while !is_done
            && buffer.len() < WRITE_BYTES
            && let Ok(packet) = packets.try_recv()
        {
            is_done = packet == DISCONNECT;
            buffer.extend_from_slice(&packet);
        }
        let write = async {
            stream.write_all(&buffer).await?;
            stream.flush().await
        };
        if write.await.is_err() {
            return;
        }
    }
    stream.shutdown().await.ok();
}
