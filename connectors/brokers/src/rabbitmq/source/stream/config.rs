//! Configuration for the `rabbitmq` source.

use hermod_sdk::{ConfigProblems, ConnectorConfig, ConnectorError};
use lapin::types::ShortString;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::rabbitmq::{config::RabbitmqAccess, consumer::default_prefetch, target};

/// Where to start reading when there is no stored position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "RabbitmqStart")]
pub enum RabbitmqStartFrom {
    /// Start with the oldest message in the stream.
    #[default]
    Oldest,
    /// Read only messages published after the first start.
    New,
}

/// What to do when unread messages are no longer available.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "RabbitmqLoss")]
pub enum RabbitmqLossPolicy {
    /// Stop the workflow and report what is missing.
    #[default]
    Stop,
    /// Continue with the oldest available message and log what is missing.
    Continue,
}

/// Configuration for the `rabbitmq` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct RabbitmqStreamConfig {
    /// Broker address and credentials.
    #[serde(flatten)]
    pub access: RabbitmqAccess,
    /// The stream to read.
    #[schemars(example = &"orders")]
    pub stream_name: String,
    /// Where to start reading when the workflow first runs: `oldest` starts with the oldest
    /// available message, and `new` reads only messages published from then on, by timestamp.
    #[serde(default)]
    pub start: RabbitmqStartFrom,
    /// What to do when unread messages are gone because the stream discarded them or was recreated:
    /// `stop` the workflow and report what is missing, or `continue` with the oldest available
    /// message.
    #[serde(default)]
    pub on_loss: RabbitmqLossPolicy,
    /// The maximum number of messages that the broker sends in advance.
    #[serde(default = "default_prefetch")]
    #[schemars(range(min = 1, max = 10_000), extend("x-advanced" = true))]
    pub prefetch: u16,
}

impl RabbitmqStreamConfig {
    /// Creates a configuration for the given URL and stream, with defaults for everything else.
    pub fn new(url: impl Into<String>, stream_name: impl Into<String>) -> Self {
        Self {
            access: RabbitmqAccess::new(url),
            stream_name: stream_name.into(),
            start: RabbitmqStartFrom::default(),
            on_loss: RabbitmqLossPolicy::default(),
            prefetch: default_prefetch(),
        }
    }

    pub(crate) fn stream(&self) -> Result<ShortString, ConnectorError> {
        target::validated_name(&self.stream_name)
    }
}

impl ConnectorConfig for RabbitmqStreamConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        target::check_name("/stream_name", &self.stream_name, problems);
    }

    fn example() -> Value {
        json!({
            "url": "amqp://rabbitmq.example.com:5672",
            "username": "hermod",
            "password": "${env:RABBITMQ_PASSWORD}",
            "stream_name": "orders",
        })
    }
}
