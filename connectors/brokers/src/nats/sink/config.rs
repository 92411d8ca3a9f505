//! Configuration for the `nats` sink.

use std::borrow::Cow;

use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, Message, OutputFormat,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::nats::{config::NatsConnectionConfig, subject::NatsSubjectRoute};

/// Configuration for the `nats` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct NatsOptions {
    /// Server addresses and credentials.
    #[serde(flatten)]
    pub access: NatsConnectionConfig,
    /// The subject to publish to. A stream must be bound to it. `{table}`, `{schema}`,
    /// `{database}`, `{operation}` and `{key}` are replaced with the message's values.
    #[schemars(example = "orders.{table}")]
    pub subject: String,
    /// The message encoding: `payload` sends the unmodified payload, and `json` sends the entire
    /// message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The template for the `Nats-Msg-Id` header, which the server uses for deduplication. `{id}`
    /// is replaced with the message ID and `{subject}` with its subject. Include `{subject}` if two
    /// sinks publish the same messages to one stream.
    #[serde(default = "default_message_id")]
    #[schemars(extend("x-advanced" = true))]
    pub message_id: String,
    /// The maximum number of unacknowledged messages. With 1, a temporarily rejected message is
    /// never overtaken by a later one, but throughput is much lower.
    #[serde(default = "default_max_in_flight")]
    #[schemars(range(min = 1, max = 100_000), extend("x-advanced" = true))]
    pub max_in_flight: usize,
    /// The JetStream domain, for streams behind a leaf node.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub domain: Option<String>,
}

fn default_message_id() -> String {
    "{id}".to_owned()
}

fn default_max_in_flight() -> usize {
    4096
}

impl NatsOptions {
    /// Creates a default configuration for a URL and subject.
    pub fn new(url: impl Into<String>, subject: impl Into<String>) -> Self {
        Self {
            access: NatsConnectionConfig::new(url),
            subject: subject.into(),
            format: OutputFormat::default(),
            message_id: default_message_id(),
            max_in_flight: default_max_in_flight(),
            domain: None,
        }
    }

    pub(crate) fn route(&self) -> Result<NatsSubjectRoute, ConnectorError> {
        let internal_error = |message| ConnectorError::new(ErrorKind::Internal, message);
        NatsSubjectRoute::parse(&self.subject).map_err(internal_error)
    }

    /// Returns a message's deduplication ID.
    pub(crate) fn dedup_id<'a>(&self, message: &'a Message, subject: &str) -> Cow<'a, str> {
        if self.message_id == "{id}" {
            return Cow::Borrowed(&message.id);
        }
        let id = self.message_id.replace("{subject}", subject);
        Cow::Owned(id.replace("{id}", &message.id))
    }
}

impl ConnectorConfig for NatsOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        if let Err(message) = NatsSubjectRoute::parse(&self.subject) {
            problems.add("/subject", message);
        }
        if !self.message_id.contains("{id}") {
            let message =
                "must contain `{id}`, because the server discards messages with duplicate IDs";
            problems.add("/message_id", message);
        }
    }

    fn example() -> Value {
        json!({
            "url": "nats://nats.example.com:4222",
            "subject": "orders.{table}",
            "credentials": "${file:/etc/hermod/nats.creds}",
        })
    }
}
