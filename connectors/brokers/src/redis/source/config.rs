//! Configuration for the `redis` source.

use hermod_sdk::{ConfigProblems, ConnectorConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::redis::config::RedisServer;

/// Where to start reading a stream that has no stored position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "RedisStart")]
pub enum RedisStartFrom {
    /// Start with the oldest entry.
    #[default]
    Oldest,
    /// Read only entries added from now on.
    New,
}

/// What to do when unread entries are no longer available.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "RedisLoss")]
pub enum RedisLossPolicy {
    /// Stop and report what is missing.
    #[default]
    Stop,
    /// Report what is missing and continue with the oldest remaining entry.
    Continue,
}

/// Configuration for the `redis` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct RedisSourceConfig {
    /// Server address and credentials.
    #[serde(flatten)]
    pub server: RedisServer,
    /// A comma-separated list of streams to read. If a stream does not exist yet, the source waits
    /// for it.
    #[schemars(example = &"orders")]
    pub stream: String,
    /// The consumer group to join, which distributes entries among its consumers. If unset, Hermod
    /// tracks the position itself and reads every entry once.
    #[serde(default)]
    pub group: Option<String>,
    /// The consumer name within the group. Defaults to a name derived from the workflow and source
    /// names.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub consumer: Option<String>,
    /// How long another consumer's pending entries must be idle before this source claims them, in
    /// milliseconds.
    #[serde(default = "default_claim_idle_ms")]
    #[schemars(range(min = 100), extend("x-advanced" = true, "x-unit" = "ms"))]
    pub claim_idle_ms: u64,
    /// Where to start reading a stream that has no stored position: `oldest` or `new`.
    #[serde(default)]
    pub start: RedisStartFrom,
    /// What to do when unread entries are gone because the stream was trimmed, evicted or deleted:
    /// `stop`, or `continue` with the remaining entries.
    #[serde(default)]
    pub on_loss: RedisLossPolicy,
    /// The entry field to use as the message payload. Other fields become headers. If an entry
    /// lacks this field, the payload is a JSON object of its fields.
    #[serde(default = "default_payload_field")]
    #[schemars(extend("x-advanced" = true))]
    pub payload_field: String,
}

fn default_claim_idle_ms() -> u64 {
    300_000
}

fn default_payload_field() -> String {
    "payload".to_owned()
}

impl RedisSourceConfig {
    /// Creates a configuration for a comma-separated list of streams, with defaults for everything
    /// else.
    pub fn new(server: RedisServer, stream: impl Into<String>) -> Self {
        Self {
            server,
            stream: stream.into(),
            group: None,
            consumer: None,
            claim_idle_ms: default_claim_idle_ms(),
            start: RedisStartFrom::default(),
            on_loss: RedisLossPolicy::default(),
            payload_field: default_payload_field(),
        }
    }

    /// Returns the stream names without duplicates.
    pub(crate) fn streams(&self) -> Vec<String> {
        let mut streams: Vec<String> = Vec::new();
        for name in self.stream.split(',').map(str::trim) {
            if !name.is_empty() && !streams.iter().any(|existing| existing == name) {
                streams.push(name.to_owned());
            }
        }
        streams
    }
}

impl ConnectorConfig for RedisSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.server.check(problems);
        let streams = self.streams();
        if streams.is_empty() {
            problems.add("/stream", "must specify at least one stream");
        }
        // Each stream's position is keyed by its name.
        if streams.iter().any(|name| name.len() > 255) {
            problems.add("/stream", "a stream name is longer than 255 bytes");
        }
        if self.group.as_deref() == Some("") {
            problems.add("/group", "is empty. Remove it to read without a group");
        }
        if self.consumer.is_some() && self.group.is_none() {
            problems.add("/consumer", "requires `group`");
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
