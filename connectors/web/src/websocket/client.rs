//! A WebSocket connection that detects a dead peer.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use hermod_connectors_kit::connection::{
    service::WebStream,
    web::{LimitedBody, SecretRedactor, display_url},
};
use hermod_sdk::{ConnectorError, ErrorKind};
use http::{HeaderValue, Request, Uri};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{
        Error, Message,
        client::IntoClientRequest as _,
        error::{CapacityError, ProtocolError, SubProtocolError},
        protocol::{CloseFrame, WebSocketConfig},
    },
};

use super::config::WebSocketAccess;
use crate::http::response_error;

/// Timeout for sending the close frame.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct WebSocketClientConnection {
    stream: WebSocketStream<Box<dyn WebStream>>,
    endpoint: String,
    heartbeat: Duration,
    pub(super) credentials: SecretRedactor,
    /// What was wrong with the incoming message that ended the connection, if one did.
    pub(crate) unreadable: Option<String>,
}

impl WebSocketClientConnection {
    /// Connects and performs the handshake.
    pub(crate) async fn open(access: &WebSocketAccess) -> Result<Self, ConnectorError> {
        let (url, mut headers) = access.web.open(&access.url)?;
        let mut upgrade = reqwest::Request::new(reqwest::Method::GET, url);
        let authenticator = access.web.authenticator(upgrade.url(), &mut headers);
        authenticator.authenticate(&mut upgrade).await?;
        headers.all.extend(upgrade.headers().clone());
        let url = upgrade.url().clone();
        let endpoint = display_url(&url);
        let invalid_request = |error: Error| {
            let message = format!("cannot build the handshake request for `{endpoint}`");
            ConnectorError::new(ErrorKind::Internal, message).with_source(error)
        };
        let address = url
            .as_str()
            .parse::<Uri>()
            .map_err(|error| invalid_request(error.into()))?;
        let mut request: Request<()> = address.into_client_request().map_err(invalid_request)?;
        request.headers_mut().extend(headers.all);
        if !access.subprotocols.is_empty() {
            // `check` has verified that these are valid tokens.
            let names = HeaderValue::from_str(&access.subprotocols.join(", "));
            let names = names.map_err(|error| invalid_request(error.into()))?;
            request
                .headers_mut()
                .insert("sec-websocket-protocol", names);
        }
        let config = WebSocketConfig::default()
            .max_message_size(Some(access.max_message_bytes))
            .max_frame_size(Some(access.max_message_bytes));
        let stream = access.web.connect(&url).await?;
        let limit = Duration::from_millis(access.web.connect_timeout_ms);
        let handshake = timeout(
            limit,
            client_async_with_config(request, stream, Some(config)),
        );
        let handshake = handshake.await.map_err(|_| {
            let message = format!("`{endpoint}` did not respond in time");
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        let (stream, _) =
            handshake.map_err(|error| handshake_error(&endpoint, error, &headers.credentials))?;
        Ok(Self {
            stream,
            endpoint,
            heartbeat: access.heartbeat(),
            credentials: headers.credentials,
            unreadable: None,
        })
    }

    /// Returns the next message, pinging the peer while it is silent.
    ///
    /// # Cancel safety
    /// Cancel safe: there is no await point after a message has been received.
    pub(crate) async fn recv(&mut self) -> Result<Message, ConnectorError> {
        let mut ping_sent = false;
        loop {
            match timeout(self.heartbeat, self.stream.next()).await {
                Ok(Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)))) => {
                    ping_sent = false;
                }
                Ok(Some(Ok(Message::Close(close_frame)))) => {
                    return Err(self.closed_error(close_frame));
                }
                Ok(Some(Ok(message))) => return Ok(message),
                Ok(Some(Err(error))) => {
                    self.unreadable = match &error {
                        Error::Capacity(CapacityError::MessageTooLong { max_size, .. }) => {
                            Some(format!(
                                "it is longer than {max_size} bytes. Raise `max_message_bytes`"
                            ))
                        }
                        Error::Utf8(_) => {
                            Some("it is a text message that is not valid UTF-8".to_owned())
                        }
                        _ => None,
                    };
                    return Err(self.transport_error(error));
                }
                Ok(None) => return Err(self.closed_error(None)),
                Err(_) if ping_sent => return Err(self.timeout_error()),
                Err(_) => {
                    self.send(Message::Ping(Bytes::new())).await?;
                    ping_sent = true;
                }
            }
        }
    }

    /// Sends a message and flushes it.
    pub(crate) async fn send(&mut self, message: Message) -> Result<(), ConnectorError> {
        let result = timeout(self.heartbeat, self.stream.send(message)).await;
        let result = result.map_err(|_| self.timeout_error())?;
        result.map_err(|error| self.transport_error(error))
    }

    /// Queues a message to be flushed along with others.
    pub(crate) async fn feed(&mut self, message: Message) -> Result<(), ConnectorError> {
        let result = timeout(self.heartbeat, self.stream.feed(message)).await;
        let result = result.map_err(|_| self.timeout_error())?;
        result.map_err(|error| self.transport_error(error))
    }

    /// Waits until the peer has read everything sent so far, by sending a ping and waiting for its
    /// pong. Other incoming messages are discarded in the meantime.
    pub(crate) async fn flush_with_ping(&mut self) -> Result<(), ConnectorError> {
        const PING_PAYLOAD: &[u8] = b"settled";
        self.send(Message::Ping(Bytes::from_static(PING_PAYLOAD)))
            .await?;
        // Use a single deadline, because a peer that keeps sending is not necessarily reading.
        let deadline = Instant::now() + self.heartbeat;
        loop {
            let next = timeout_at(deadline, self.stream.next()).await;
            match next.map_err(|_| self.timeout_error())? {
                Some(Ok(Message::Pong(payload))) if payload == PING_PAYLOAD => return Ok(()),
                Some(Ok(Message::Close(close_frame))) => return Err(self.closed_error(close_frame)),
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(self.transport_error(error)),
                None => return Err(self.closed_error(None)),
            }
        }
    }

    /// Sends a close frame without waiting for a reply.
    pub(crate) async fn close(mut self) {
        timeout(CLOSE_TIMEOUT, self.stream.close(None)).await.ok();
    }

    fn timeout_error(&self) -> ConnectorError {
        let message = format!("`{}` stopped responding", self.endpoint);
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn closed_error(&self, close_frame: Option<CloseFrame>) -> ConnectorError {
        let mut message = format!("`{}` closed the connection", self.endpoint);
        if let Some(close_frame) = close_frame {
            let reason = self.credentials.redact(close_frame.reason.to_string());
            message.push_str(&format!(" ({}): {reason}", close_frame.code));
        }
        let message = message.trim_end_matches(": ");
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn transport_error(&self, error: Error) -> ConnectorError {
        if let Error::Capacity(CapacityError::MessageTooLong { size, max_size }) = error {
            let message = format!(
                "`{}` sent a message of {size} bytes, which exceeds the limit of {max_size}",
                self.endpoint
            );
            return ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("raise `max_message_bytes`");
        }
        let message = format!("the connection to `{}` was lost", self.endpoint);
        ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
    }
}

/// Converts a failed handshake into a connector error.
fn handshake_error(endpoint: &str, error: Error, credentials: &SecretRedactor) -> ConnectorError {
    match error {
        Error::Http(response) => {
            let (head, body) = response.into_parts();
            let error_body = LimitedBody {
                bytes: body.unwrap_or_default().into(),
                truncated: false,
            };
            let request = format!("`{endpoint}`");
            response_error(
                &request,
                head.status,
                &head.headers,
                error_body,
                credentials,
            )
        }
        Error::Protocol(ProtocolError::SecWebSocketSubProtocolError(error)) => {
            let problem = match error {
                SubProtocolError::NoSubProtocol => "accepts none of the `subprotocols`",
                SubProtocolError::InvalidSubProtocol => {
                    "selected a subprotocol that is not in `subprotocols`"
                }
                SubProtocolError::ServerSentSubProtocolNoneRequested => {
                    "requires a subprotocol. Add it to `subprotocols`"
                }
            };
            ConnectorError::new(
                ErrorKind::ACTION_REQUIRED,
                format!("`{endpoint}` {problem}"),
            )
        }
        Error::Protocol(error) => {
            let message = format!("`{endpoint}` did not complete the WebSocket handshake");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        }
        error => {
            let message = format!("cannot connect to `{endpoint}`");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        }
    }
}
