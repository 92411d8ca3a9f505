//! The `queue` sink. Its messages stay in the workflow's buffer, from which the engine serves them.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, ErrorKind, OutputFormat, RequestUnit, Secret, Sink,
    SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult,
    internal::QueueSettings,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Configuration for the `queue` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct QueueSinkConfig {
    /// The name of the queue, of letters, digits, `-`, `_` and `.`. It must be unique among sinks.
    #[schemars(length(min = 1, max = 80), example = &"orders")]
    pub name: String,
    /// What consumers use as their AWS secret key, or as a bearer token.
    pub secret: Secret,
    /// A second secret that is accepted too, while consumers move from it to `secret`.
    #[serde(default)]
    pub previous_secret: Option<Secret>,
    /// The body of a message: `payload` is the payload unchanged, and `json` is the whole message as a
    /// JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// How long a received message stays hidden from other consumers, in milliseconds. A consumer can
    /// choose another time.
    #[serde(default = "default_visibility_timeout_ms")]
    #[schemars(range(min = 1000, max = 43_200_000), extend("x-unit" = "ms"))]
    pub visibility_timeout_ms: u64,
    /// How often a message is received without being deleted before it becomes a dead letter. By
    /// default, there is no limit.
    #[serde(default)]
    #[schemars(range(min = 1, max = 1_000_000))]
    pub max_receives: Option<u32>,
    /// The most messages of one key in a response. A consumer must process them in order.
    #[serde(default = "default_messages_per_key")]
    #[schemars(range(min = 1, max = 500), extend("x-edition" = {
        "since": 3,
        "default": 10,
        "with": "name",
        "suffix": ".fifo",
        "effect": "a response can have several messages of a key, which a consumer must process in order"
    }))]
    pub messages_per_key: usize,
    /// The age at which a message is dropped, in milliseconds. By default, none is.
    #[serde(default)]
    #[schemars(range(min = 1000, max = 31_536_000_000_u64), extend("x-unit" = "ms"))]
    pub max_age_ms: Option<u64>,
    /// How much of the buffer the queue may keep in use, in bytes. Beyond that, its oldest messages
    /// are dropped. By default, none are.
    #[serde(default)]
    #[schemars(range(min = 1024), extend("x-unit" = "bytes"))]
    pub max_backlog_bytes: Option<u64>,
    /// Whether a consumer may drop all messages with `PurgeQueue`.
    #[serde(default)]
    pub allow_purge: bool,
}

fn default_messages_per_key() -> usize {
    1
}

fn default_visibility_timeout_ms() -> u64 {
    30_000
}

impl ConnectorConfig for QueueSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.name.starts_with('.')
            || !self
                .name
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        {
            problems.add(
                "/name",
                "may contain only letters, digits, `-`, `_` and, after the first character, `.`",
            );
        }
        if self.secret.is_empty() {
            problems.add("/secret", "must not be empty");
        }
    }

    fn example() -> Value {
        json!({"name": "orders", "secret": "${env:QUEUE_SECRET}"})
    }
}

/// Confirms the messages that consumers have deleted.
pub struct QueueSink(());

#[async_trait]
impl Sink for QueueSink {
    async fn write(&mut self, _batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        Ok(SinkWriteResult::All)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for QueueSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "queue",
        title: "Queue",
        summary: "Lets your workers pull messages in order per key, with any Amazon SQS client.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = QueueSinkConfig;

    async fn open(_config: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        Ok(Self(()))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        if config.secret.resolve()?.is_empty() {
            return Err(ConnectorError::new(ErrorKind::Invalid, "`secret` is empty"));
        }
        Ok(())
    }

    fn terms(_config: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new()
            .with_requests(RequestUnit::Message)
            .appending()
    }

    fn queue(config: &Self::Config) -> Option<QueueSettings> {
        Some(QueueSettings {
            name: config.name.clone(),
            secret: config.secret.clone(),
            format: config.format,
            visibility_timeout: Duration::from_millis(config.visibility_timeout_ms),
            max_receives: config.max_receives,
            previous_secret: config.previous_secret.clone(),
            messages_per_key: config.messages_per_key,
            max_age: config.max_age_ms.map(Duration::from_millis),
            max_backlog_bytes: config.max_backlog_bytes,
            allows_purge: config.allow_purge,
        })
    }
}
