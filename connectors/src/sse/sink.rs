//! The sink `sse`: a stream of events that browsers and programs read at Hermod itself.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_sdk::{
    Batch, Broadcast, Confirms, ConnectorConfig, ConnectorError, ErrorKind, Event, EventId,
    Finding, Format, Host, Locality, Offer, Outcome, Problems, Repeats, Secret, Sink,
    SinkConnector, SinkContext, Spec, Stability, Weight, Written,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;
use url::Url;

use super::text;
use crate::push::api_key::ApiKey;

/// How long a write waits for a reader before it says again that there is none.
const READER_WAIT: Duration = Duration::from_mins(1);

/// Configuration of the sink `sse`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SseSinkConfig {
    /// Name of the stream, which is read at `GET /streams/sse?stream=NAME` on every node. No other sink may have it.
    #[schemars(length(min = 1, max = 200), example = &"orders")]
    pub stream: String,
    /// What readers show as `token=TOKEN` in the address, or as `Authorization: Bearer TOKEN`. Without it everybody may read who reaches a node.
    #[serde(default)]
    pub auth_token: Option<Secret>,
    /// Origins whose pages may read, as browsers send them (`https://shop.example.com`); `*` is any. By default only pages of
    /// Hermod's own address may.
    #[serde(default)]
    #[schemars(inner(length(min = 1)))]
    pub allowed_origins: Vec<String>,
    /// What is sent of each message: `payload` is the payload as it came, `json` is the whole message as one JSON object.
    #[serde(default)]
    pub format: Format,
    /// Most events that are kept in memory for readers who come back.
    #[serde(default = "default_keep_messages")]
    #[schemars(range(min = 1, max = 1_000_000), extend("x-advanced" = true))]
    pub keep_messages: usize,
    /// Most bytes of them. The last event is kept whatever its size.
    #[serde(default = "default_keep_bytes")]
    #[schemars(range(min = 1024, max = 1_073_741_824), extend("x-advanced" = true, "x-unit" = "bytes"))]
    pub keep_bytes: usize,
    /// Whether the sink pauses while nobody reads, so that messages wait in the log. Without it they count as delivered though nobody has
    /// seen them.
    #[serde(default)]
    pub wait_for_reader: bool,
}

fn default_keep_messages() -> usize {
    1000
}

fn default_keep_bytes() -> usize {
    16 << 20
}

impl SseSinkConfig {
    /// Returns the defaults for a stream.
    pub fn new(stream: impl Into<String>) -> Self {
        Self {
            stream: stream.into(),
            auth_token: None,
            allowed_origins: Vec::new(),
            format: Format::default(),
            keep_messages: default_keep_messages(),
            keep_bytes: default_keep_bytes(),
            wait_for_reader: false,
        }
    }

    /// Returns what readers are to know of the stream.
    fn offer(&self) -> Result<Offer, ConnectorError> {
        let mut offer = Offer::new(self.stream.as_str());
        offer.messages_max = self.keep_messages;
        offer.bytes_max = self.keep_bytes;
        offer.origins.clone_from(&self.allowed_origins);
        if let Some(token) = &self.auth_token {
            let right = ApiKey::named(
                token,
                &format!("`auth_token` of the stream `{}`", self.stream),
            )?;
            offer.admits =
                Arc::new(move |shown| shown.is_some_and(|shown| right.is_right(shown.as_bytes())));
        }
        Ok(offer)
    }
}

/// Returns whether a text is an origin as browsers send it.
fn is_origin(text: &str) -> bool {
    let is_plain = |url: Url| url.origin().ascii_serialization() == text;
    text == "*" || (!text.contains('*') && Url::parse(text).is_ok_and(is_plain))
}

impl ConnectorConfig for SseSinkConfig {
    fn check(&self, problems: &mut Problems) {
        if self.auth_token.as_ref().is_some_and(Secret::is_empty) {
            problems.add(
                "/auth_token",
                "is empty; leave it out to let everybody read",
            );
        }
        for (at, origin) in self.allowed_origins.iter().enumerate() {
            if !is_origin(origin) {
                problems.add(
                    format!("/allowed_origins/{at}"),
                    format!("`{origin}` is no origin as browsers send it: scheme, host and port only, `https://shop.example.com`"),
                );
            }
        }
    }

    fn example() -> Value {
        json!({"stream": "orders", "auth_token": "${env:ORDERS_TOKEN}"})
    }
}

/// Offers messages as events to whoever reads.
///
/// # Durability
/// It confirms `accepted`: a message is in the memory of the node. Readers who come too late, and all after a restart, are told that
/// some are missing.
pub struct SseStream {
    config: SseSinkConfig,
    broadcast: Broadcast,
    /// Whether the status says already that nobody reads.
    is_told: bool,
}

impl SseStream {
    /// Waits until somebody reads, where that is wanted.
    async fn reader(&mut self) -> Result<(), ConnectorError> {
        if !self.config.wait_for_reader || self.broadcast.has_reader() {
            self.is_told = false;
            return Ok(());
        }
        // The first time it is said at once, for people to see why nothing goes on.
        let is_told = std::mem::replace(&mut self.is_told, true);
        if is_told && timeout(READER_WAIT, self.broadcast.reader()).await.is_ok() {
            self.is_told = false;
            return Ok(());
        }
        let message = format!("nobody reads the stream `{}`", self.config.stream);
        Err(ConnectorError::new(ErrorKind::Unavailable, message)
            .with_mend("read it, or leave `wait_for_reader` out"))
    }
}

#[async_trait]
impl Sink for SseStream {
    async fn write(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        self.reader().await?;
        let mut events = Vec::with_capacity(batch.records.len());
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            let data = self.config.format.body(&record.message);
            outcomes.push(if let Some(text) = text::event(&data) {
                let id = EventId::new(&batch.token.stream, record);
                events.push(Event::new(id, text));
                Outcome::Written
            } else {
                let reason = format!("has more than {} bytes as an event", text::EVENT_BYTES_MAX);
                Outcome::Rejected { reason }
            });
        }
        let are_all = events.len() == outcomes.len();
        self.broadcast.tell(&batch.token, events)?;
        Ok(if are_all {
            Written::All
        } else {
            Written::Each(outcomes)
        })
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for SseStream {
    const SPEC: Spec = Spec {
        kind: "sse",
        title: "Server-sent events",
        summary: "Offers messages as server-sent events, which browsers and programs read at Hermod itself.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Accepted,
        repeats: Repeats::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = SseSinkConfig;

    async fn open(config: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let message = format!(
            "the stream `{}` would be read by nobody: no engine is there to offer it",
            config.stream
        );
        Err(ConnectorError::new(ErrorKind::Internal, message))
    }

    async fn open_in(
        config: Self::Config,
        cx: SinkContext,
        host: &Host,
    ) -> Result<Self, ConnectorError> {
        Ok(Self {
            broadcast: host.broadcasts.offer(config.offer()?, &cx)?,
            config,
            is_told: false,
        })
    }

    /// There is nobody to ask: whether the stream is free shows when it is offered.
    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        let is_open = config.auth_token.is_none();
        let text = "everybody who reaches a node may read the stream; set `auth_token`";
        Ok(is_open
            .then(|| Finding::new(Weight::Warning, text))
            .into_iter()
            .collect())
    }
}
