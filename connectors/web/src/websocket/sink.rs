//! The `websocket` sink, which sends messages to a WebSocket server.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_connectors_kit::outcome::retry_outcome;
use hermod_sdk::{
    Batch, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, ErrorKind, OutputFormat, RecordOutcome, Sink,
    SinkConnector, SinkContext, SinkDurability, SinkWriteResult,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::{client::WebSocketClientConnection, config::WebSocketAccess};
use crate::http::outcome_from_reply;

/// Configuration for the `websocket` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct WebSocketOptions {
    /// Server URL and connection settings.
    #[serde(flatten)]
    pub access: WebSocketAccess,
    /// The encoding of each WebSocket message: `payload` sends the payload unchanged, and `json`
    /// sends the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// Whether the server replies to each message, in order. A message that gets an error reply is
    /// rejected. Otherwise, a message counts as delivered as soon as the server has received it,
    /// which is not durable.
    #[serde(default)]
    pub require_ack: bool,
    /// The timeout for each reply, in milliseconds.
    #[serde(default = "default_ack_timeout_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub ack_timeout_ms: u64,
}

fn default_ack_timeout_ms() -> u64 {
    30_000
}

impl WebSocketOptions {
    /// Creates options for the given URL, with defaults for everything else.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            access: WebSocketAccess::new(url),
            format: OutputFormat::default(),
            require_ack: false,
            ack_timeout_ms: default_ack_timeout_ms(),
        }
    }
}

impl ConnectorConfig for WebSocketOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
    }

    fn example() -> Value {
        json!({"url": "wss://intake.example.com/events", "require_ack": true})
    }
}

/// Sends messages to a WebSocket server.
///
/// # Durability
/// Confirms at the `accepted` level: the server has received the message or replied to it. Whether
/// it stores the message is up to the server.
pub struct WebSocketSink {
    options: WebSocketOptions,
    /// The connection and the time it was last used.
    connection: Option<(WebSocketClientConnection, Instant)>,
}

/// Returns a text frame if the body is valid UTF-8, and a binary frame otherwise.
fn frame(body: Bytes) -> Message {
    Utf8Bytes::try_from(body.clone()).map_or(Message::Binary(body), Message::Text)
}

impl WebSocketSink {
    /// Sends all messages and waits until the server has received them.
    async fn send_all(
        &self,
        connection: &mut WebSocketClientConnection,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        for record in &batch.records {
            connection
                .feed(frame(self.options.format.body(&record.message)))
                .await?;
        }
        connection.flush_with_ping().await?;
        Ok(SinkWriteResult::All)
    }

    /// Sends messages one at a time and stops at the first that is not accepted, so that later ones
    /// cannot overtake it (I4).
    async fn send_each(
        &self,
        connection: &mut WebSocketClientConnection,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let limit = Duration::from_millis(self.options.ack_timeout_ms);
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            connection
                .send(frame(self.options.format.body(&record.message)))
                .await?;
            let reply = timeout(limit, connection.recv()).await.map_err(|_| {
                let message = format!("no reply to a message within {} ms", limit.as_millis());
                ConnectorError::new(ErrorKind::Unavailable, message)
                    .with_remedy("remove `require_ack` if the server does not send replies")
            })??;
            let outcome =
                outcome_from_reply(&reply.into_data(), &record.message, &connection.credentials);
            let is_written = outcome == RecordOutcome::Written;
            outcomes.push(outcome);
            if !is_written {
                break;
            }
        }
        outcomes.resize_with(batch.records.len(), || {
            retry_outcome("an earlier message was not accepted")
        });
        Ok(SinkWriteResult::Each(outcomes))
    }
}

#[async_trait]
impl Sink for WebSocketSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        // Pings go unanswered while the connection is idle, so the server may have dropped it.
        let is_fresh = |last_used: &Instant| last_used.elapsed() < self.options.access.heartbeat();
        // A canceled or failed call must not leave the connection behind: a reply in flight would
        // be mistaken for the next message's.
        let mut connection = match self.connection.take() {
            Some((connection, last_used)) if is_fresh(&last_used) => connection,
            idle => {
                if let Some((connection, _)) = idle {
                    connection.close().await;
                }
                WebSocketClientConnection::open(&self.options.access).await?
            }
        };
        let result = if self.options.require_ack {
            self.send_each(&mut connection, batch).await?
        } else {
            self.send_all(&mut connection, batch).await?
        };
        self.connection = Some((connection, Instant::now()));
        Ok(result)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        if let Some((connection, _)) = self.connection.take() {
            connection.close().await;
        }
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for WebSocketSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "websocket",
        title: "WebSocket",
        summary: "Sends messages to a WebSocket server, optionally waiting for a reply to each.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = WebSocketOptions;

    async fn open(options: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let connection = WebSocketClientConnection::open(&options.access).await?;
        Ok(Self {
            connection: Some((connection, Instant::now())),
            options,
        })
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let mut connection = WebSocketClientConnection::open(&options.access).await?;
        connection.flush_with_ping().await?;
        connection.close().await;
        Ok(())
    }
}
