//! Configuration for the `redis` sink, and routing of messages to streams.

use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, OutputFormat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::redis::config::RedisServer;

/// The fields to write to each entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RedisFields {
    /// The message's `id`, origin metadata, headers and `payload`.
    #[default]
    Message,
    /// The fields of the payload, which must be a JSON object.
    Payload,
}

/// Configuration for the `redis` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct RedisSinkConfig {
    /// Server address and credentials.
    #[serde(flatten)]
    pub server: RedisServer,
    /// The stream to write to. `{database}`, `{schema}` and `{table}` are replaced with values from
    /// the message, so that each table can have its own stream.
    #[schemars(example = &"orders")]
    pub stream: String,
    /// The fields to write to each entry: `message` writes the message's `id`, origin metadata,
    /// headers and `payload`; `payload` writes each field of the payload as a string.
    #[serde(default)]
    pub fields: RedisFields,
    /// The encoding of the `payload` field: `payload` writes the payload unchanged, and `json`
    /// writes the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The approximate maximum length of a stream. Older entries are trimmed whether or not they
    /// have been read. If unset, streams are not trimmed.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub maxlen: Option<u64>,
    /// How many replicas must have an entry before it is confirmed. Defaults to all connected
    /// replicas with Sentinel and Redis Cluster, and to none otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_replicas: Option<u32>,
    /// Whether to skip messages that have already been written, based on their IDs.
    #[serde(default = "default_deduplicate")]
    pub deduplicate: bool,
    /// How long message IDs are retained for deduplication, in milliseconds. Defaults to the node's
    /// `idempotency_ttl`, which is one day by default.
    #[serde(default)]
    #[schemars(range(min = 1000), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub idempotency_ttl_ms: Option<u64>,
    /// The prefix of the keys that store message IDs for deduplication. Defaults to the node's
    /// `idempotency_namespace`, which is `hermod:idemp` by default.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub idempotency_namespace: Option<String>,
}

fn default_deduplicate() -> bool {
    true
}

impl RedisSinkConfig {
    /// Creates a configuration for the given server and stream, with defaults for everything else.
    pub fn new(server: RedisServer, stream: impl Into<String>) -> Self {
        Self {
            server,
            stream: stream.into(),
            fields: RedisFields::default(),
            format: OutputFormat::default(),
            maxlen: None,
            wait_replicas: None,
            deduplicate: default_deduplicate(),
            idempotency_ttl_ms: None,
            idempotency_namespace: None,
        }
    }

    pub(crate) fn route(&self) -> Result<RedisStreamTemplate, String> {
        RedisStreamTemplate::parse(&self.stream)
    }
}

impl ConnectorConfig for RedisSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.server.check(problems);
        if let Err(message) = self.route() {
            problems.add("/stream", message);
        }
        if self.fields == RedisFields::Payload && self.format == OutputFormat::Json {
            let message = "`json` applies to the `payload` field, which is not written when `fields` is `payload`";
            problems.add("/format", message);
        }
    }

    fn example() -> Value {
        json!({
            "addr": "redis.example.com:6379",
            "username": "hermod",
            "password": "${env:REDIS_PASSWORD}",
            "stream": "orders",
        })
    }
}

/// A stream name, optionally with placeholders that are filled from the message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RedisStreamTemplate(String);

/// Placeholders that are filled from the message.
const PLACEHOLDERS: [&str; 3] = ["{database}", "{schema}", "{table}"];

impl RedisStreamTemplate {
    fn parse(text: &str) -> Result<Self, String> {
        if text.is_empty() {
            return Err("must specify a stream".to_owned());
        }
        Ok(Self(text.to_owned()))
    }

    /// Returns whether all messages go to the same stream. Any other braces are part of the name,
    /// since Redis Cluster uses them as hash tags.
    pub(crate) fn is_fixed(&self) -> bool {
        !PLACEHOLDERS
            .iter()
            .any(|placeholder| self.0.contains(placeholder))
    }

    /// Returns the stream name if it has no placeholders.
    pub(crate) fn fixed(&self) -> Option<String> {
        self.is_fixed().then(|| self.0.clone())
    }

    /// Renders the stream name for a message.
    pub(crate) fn render(&self, message: &Message) -> Result<String, String> {
        let mut name = self.0.clone();
        let values = [&message.database, &message.schema, &message.table];
        for (placeholder, value) in PLACEHOLDERS.iter().zip(values) {
            if !name.contains(placeholder) {
                continue;
            }
            if value.is_empty() {
                let field = placeholder.trim_matches(['{', '}']);
                return Err(format!(
                    "the message has no {field}, which the stream name requires"
                ));
            }
            name = name.replace(placeholder, value);
        }
        Ok(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fills_placeholders_and_keeps_other_braces() {
        let message = Message::new("1", "{}").with_table("orders");
        let route = RedisStreamTemplate::parse("{shop}:{table}").unwrap();
        assert_eq!(route.render(&message).unwrap(), "{shop}:orders");
        assert!(!route.is_fixed());
        assert!(RedisStreamTemplate::parse("{shop}:x").unwrap().is_fixed());
        let error = RedisStreamTemplate::parse("{schema}.{table}")
            .unwrap()
            .render(&message);
        assert!(error.unwrap_err().contains("no schema"));
    }
}
