//! A connection that notices when the other side is gone.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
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

use super::access::WebSocketAccess;
use crate::{
    connection::{
        service::Stream,
        web::{Body, Credentials, shown},
    },
    http::refusal,
};

/// How long a farewell may take.
const FAREWELL: Duration = Duration::from_secs(1);

pub(super) struct Link {
    stream: WebSocketStream<Box<dyn Stream>>,
    place: String,
    heartbeat: Duration,
    credentials: Credentials,
    /// What was wrong with the incoming message that ended the connection, if one did.
    pub(super) unreadable: Option<String>,
}

impl Link {
    /// Connects, and agrees on the protocol.
    pub(super) async fn open(access: &WebSocketAccess) -> Result<Self, ConnectorError> {
        let (url, headers) = access.web.open(&access.url)?;
        let place = shown(&url);
        let wrong = |error: Error| {
            let message = format!("`{place}` cannot be asked for");
            ConnectorError::new(ErrorKind::Internal, message).with_source(error)
        };
        let address = url
            .as_str()
            .parse::<Uri>()
            .map_err(|error| wrong(error.into()))?;
        let mut request: Request<()> = address.into_client_request().map_err(wrong)?;
        request.headers_mut().extend(headers.all);
        if !access.subprotocols.is_empty() {
            // `check` has made sure that they are names.
            let names = HeaderValue::from_str(&access.subprotocols.join(", "));
            let names = names.map_err(|error| wrong(error.into()))?;
            request
                .headers_mut()
                .insert("sec-websocket-protocol", names);
        }
        let config = WebSocketConfig::default()
            .max_message_size(Some(access.max_message_bytes))
            .max_frame_size(Some(access.max_message_bytes));
        let stream = access.web.connect(&url).await?;
        let limit = Duration::from_millis(access.web.connect_timeout_ms);
        let agreed = timeout(
            limit,
            client_async_with_config(request, stream, Some(config)),
        );
        let agreed = agreed.await.map_err(|_| {
            let message = format!("`{place}` does not answer in time");
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
        let (stream, _) =
            agreed.map_err(|error| of_handshake(&place, error, &headers.credentials))?;
        Ok(Self {
            stream,
            place,
            heartbeat: access.heartbeat(),
            credentials: headers.credentials,
            unreadable: None,
        })
    }

    /// Returns the next message, and asks whether the other side is still there while it says nothing.
    ///
    /// # Cancel safety
    /// Nothing is waited for once a message has come.
    pub(super) async fn next(&mut self) -> Result<Message, ConnectorError> {
        let mut is_asked = false;
        loop {
            match timeout(self.heartbeat, self.stream.next()).await {
                Ok(Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_)))) => {
                    is_asked = false;
                }
                Ok(Some(Ok(Message::Close(farewell)))) => return Err(self.closed(farewell)),
                Ok(Some(Ok(message))) => return Ok(message),
                Ok(Some(Err(error))) => {
                    self.unreadable = match &error {
                        Error::Capacity(CapacityError::MessageTooLong { max_size, .. }) => {
                            Some(format!(
                                "it is longer than {max_size} bytes; raise `max_message_bytes`"
                            ))
                        }
                        Error::Utf8(_) => {
                            Some("it is a text message that is not valid UTF-8".to_owned())
                        }
                        _ => None,
                    };
                    return Err(self.lost(error));
                }
                Ok(None) => return Err(self.closed(None)),
                Err(_) if is_asked => return Err(self.silent()),
                Err(_) => {
                    self.send(Message::Ping(Bytes::new())).await?;
                    is_asked = true;
                }
            }
        }
    }

    /// Sends a message, and waits until it is on its way.
    pub(super) async fn send(&mut self, message: Message) -> Result<(), ConnectorError> {
        let sent = timeout(self.heartbeat, self.stream.send(message)).await;
        let sent = sent.map_err(|_| self.silent())?;
        sent.map_err(|error| self.lost(error))
    }

    /// Puts a message in line, to be sent with others.
    pub(super) async fn feed(&mut self, message: Message) -> Result<(), ConnectorError> {
        let fed = timeout(self.heartbeat, self.stream.feed(message)).await;
        let fed = fed.map_err(|_| self.silent())?;
        fed.map_err(|error| self.lost(error))
    }

    /// Waits until the other side has taken in all that was sent: it answers a question that stands behind it. What it says of its own
    /// accord meanwhile is thrown away.
    pub(super) async fn settle(&mut self) -> Result<(), ConnectorError> {
        const QUESTION: &[u8] = b"settled";
        self.send(Message::Ping(Bytes::from_static(QUESTION)))
            .await?;
        // One deadline for all: a peer that keeps talking need not be reading.
        let deadline = Instant::now() + self.heartbeat;
        loop {
            let next = timeout_at(deadline, self.stream.next()).await;
            match next.map_err(|_| self.silent())? {
                Some(Ok(Message::Pong(answer))) if answer == QUESTION => return Ok(()),
                Some(Ok(Message::Close(farewell))) => return Err(self.closed(farewell)),
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(self.lost(error)),
                None => return Err(self.closed(None)),
            }
        }
    }

    /// Says farewell; whether it is answered does not matter.
    pub(super) async fn close(mut self) {
        timeout(FAREWELL, self.stream.close(None)).await.ok();
    }

    fn silent(&self) -> ConnectorError {
        let message = format!("`{}` does not answer any more", self.place);
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn closed(&self, farewell: Option<CloseFrame>) -> ConnectorError {
        let mut message = format!("`{}` has closed the connection", self.place);
        if let Some(farewell) = farewell {
            let reason = self.credentials.blot_out(farewell.reason.to_string());
            message.push_str(&format!(" ({}): {reason}", farewell.code));
        }
        let message = message.trim_end_matches(": ");
        ConnectorError::new(ErrorKind::Unavailable, message)
    }

    fn lost(&self, error: Error) -> ConnectorError {
        if let Error::Capacity(CapacityError::MessageTooLong { size, max_size }) = error {
            let message = format!(
                "`{}` sends a message of {size} bytes, and {max_size} are taken",
                self.place
            );
            return ConnectorError::new(ErrorKind::Auth, message)
                .with_mend("raise `max_message_bytes`");
        }
        let message = format!("the connection to `{}` is lost", self.place);
        ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
    }
}

/// Says why the other side does not speak the protocol with us.
fn of_handshake(place: &str, error: Error, credentials: &Credentials) -> ConnectorError {
    match error {
        Error::Http(response) => {
            let (head, body) = response.into_parts();
            let read = Body {
                bytes: body.unwrap_or_default().into(),
                cut: false,
            };
            let request = format!("`{place}`");
            refusal(&request, head.status, &head.headers, read, credentials)
        }
        Error::Protocol(ProtocolError::SecWebSocketSubProtocolError(error)) => {
            let told = match error {
                SubProtocolError::NoSubProtocol => "takes none of the `subprotocols`",
                SubProtocolError::InvalidSubProtocol => {
                    "names a subprotocol that is not in `subprotocols`"
                }
                SubProtocolError::ServerSentSubProtocolNoneRequested => {
                    "wants a subprotocol: name it in `subprotocols`"
                }
            };
            ConnectorError::new(ErrorKind::Auth, format!("`{place}` {told}"))
        }
        Error::Protocol(error) => {
            let message = format!("`{place}` does not speak WebSocket");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        }
        error => {
            let message = format!("`{place}` cannot be reached");
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        }
    }
}
