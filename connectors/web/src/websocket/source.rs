//! The `websocket` source: receives messages from a WebSocket server while connected.

use async_trait::async_trait;
use hermod_connectors_kit::connection::{
    message_queue::PositionedMessages,
    relay::{RelaySender, SourceRelay},
};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, FindingSeverity, Message, Position, PreflightFinding,
    ReadLimit, ReadOutcome, ResumeMode, SinkDurability, Source, SourceCapabilities,
    SourceConnector, SourceContext, SourceReport, Text, TypedPosition,
};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite;

use super::{client::WebSocketClientConnection, config::WebSocketAccess};

/// Maximum bytes buffered for the workflow while the connection is kept alive. Beyond this, the
/// server is backpressured.
const PENDING_BYTES_MAX: usize = 8 << 20;

/// Configuration for the `websocket` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct WebSocketConfig {
    /// Connection settings. This source is not durable: messages sent while the workflow is stopped
    /// or the connection is down are lost.
    #[serde(flatten)]
    pub access: WebSocketAccess,
    /// Messages to send after connecting, such as a subscription request. Strings are sent as is,
    /// and other values are sent as JSON.
    #[serde(default)]
    pub subscribe: Vec<Value>,
}

impl WebSocketConfig {
    /// Creates a configuration for `url` with default settings.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            access: WebSocketAccess::new(url),
            subscribe: Vec::new(),
        }
    }

    async fn connect(&self) -> Result<WebSocketClientConnection, ConnectorError> {
        let mut connection = WebSocketClientConnection::open(&self.access).await?;
        for message in &self.subscribe {
            let text = match message {
                Value::String(text) => text.clone(),
                document => document.to_string(),
            };
            connection.send(tungstenite::Message::text(text)).await?;
        }
        Ok(connection)
    }
}

impl ConnectorConfig for WebSocketConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
    }

    fn example() -> Value {
        json!({
            "url": "wss://stream.example.com/prices",
            "subscribe": [{"op": "subscribe", "channel": "eur"}],
        })
    }
}

/// Number of messages received since the source connected. It only orders messages; the source
/// cannot resume from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WebSocketPosition {
    /// Time the source connected, in microseconds since the Unix epoch.
    pub since_us: i64,
    /// Sequence number of the message on this connection.
    pub number: u64,
}

impl TypedPosition for WebSocketPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self >= other
    }
}

/// Receives messages from a WebSocket server.
pub struct WebSocketSource(SourceRelay<WebSocketPosition>);

struct WebSocketReader {
    connection: WebSocketClientConnection,
    position: WebSocketPosition,
    name: String,
    table: Text,
}

impl WebSocketReader {
    async fn run(mut self, sender: RelaySender<WebSocketPosition>) {
        sender.set_phase("listening");
        let mut pending = PositionedMessages::default();
        let error = loop {
            tokio::select! {
                biased;
                permit = sender.reserve(), if !pending.is_empty() => match permit {
                    Some(permit) => permit.send(std::mem::take(&mut pending)),
                    // The receiver has been dropped.
                    None => return self.connection.close().await,
                },
                next = self.connection.recv(), if pending.bytes() < PENDING_BYTES_MAX => match next {
                    Ok(message) => {
                        let message = self.convert_message(message);
                        pending.push(message, self.position);
                    }
                    Err(error) => break error,
                },
            }
        };
        // I13: the protocol closes the connection on an unreadable message. A dead letter records
        // the loss.
        if let Some(cause) = self.connection.unreadable.take() {
            let id = self.next_id();
            let reason = format!("message `{id}` cannot be read: {cause}");
            pending.push(
                hermod_connectors_kit::unreadable::placeholder(id, self.table.clone(), reason),
                self.position,
            );
        }
        sender.send(pending).await;
        sender.finish(Err(error)).await;
    }

    fn convert_message(&mut self, message: tungstenite::Message) -> Message {
        Message::new(self.next_id(), message.into_data()).with_table(self.table.clone())
    }

    fn next_id(&mut self) -> String {
        self.position.number += 1;
        let WebSocketPosition { since_us, number } = self.position;
        format!("{}:{since_us}.{number}", self.name)
    }
}

#[async_trait]
impl Source for WebSocketSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.0.read(limit).await
    }

    fn mark_each(&mut self, enabled: bool) {
        self.0.mark_each(enabled);
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        // The server does not expect acknowledgments.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl SourceConnector for WebSocketSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "websocket",
        title: "WebSocket (not durable)",
        summary: "Receives messages from a WebSocket server. Not durable: messages sent while the source \
         is disconnected are lost.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = WebSocketConfig;
    type At = WebSocketPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let previous_since_us = position.map(|position| position.decode::<WebSocketPosition>());
        let previous_since_us = previous_since_us
            .transpose()?
            .map_or(0, |stored| stored.since_us);
        let reader = WebSocketReader {
            connection: config.connect().await?,
            position: WebSocketPosition {
                // The clock may have moved backward.
                since_us: Timestamp::now().as_microsecond().max(previous_since_us + 1),
                number: 0,
            },
            name: format!("{}/{}", cx.workflow, cx.source),
            table: config.access.table(),
        };
        let run = |sender| reader.run(sender);
        Ok(Self(SourceRelay::start(cx.generation, |_| true, run)))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let connection = WebSocketClientConnection::open(&config.access).await?;
        connection.close().await;
        Ok(())
    }

    fn terms(_config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).resumes(ResumeMode::Never)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        Self::probe(config).await?;
        let text = "messages sent while the workflow is not connected are lost";
        Ok(vec![PreflightFinding::new(FindingSeverity::Warning, text)])
    }
}
