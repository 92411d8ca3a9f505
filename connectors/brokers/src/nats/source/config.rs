//! Configuration for the `nats` source.

use hermod_sdk::{ConfigProblems, ConnectorConfig, SourceContext};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::consumer;
use crate::nats::{config::NatsConnectionConfig, subject::is_filter};

/// Where the source starts on its first run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NatsStart {
    /// Start at the oldest message in the stream.
    #[default]
    Oldest,
    /// Read only messages published after the first start.
    New,
}

/// What to do when unread messages are no longer available.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "NatsLoss")]
pub enum NatsLossPolicy {
    /// Stop the workflow and report the missing messages.
    #[default]
    Stop,
    /// Log the missing messages and continue from the oldest available one.
    Continue,
}

/// Configuration for the `nats` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct NatsConfig {
    /// Server addresses and credentials.
    #[serde(flatten)]
    pub access: NatsConnectionConfig,
    /// The name of the stream.
    #[schemars(example = &"ORDERS")]
    pub stream: String,
    /// The subject filter, such as `orders.new` or `orders.>`. By default, the whole stream is
    /// read.
    #[serde(default)]
    pub subject: Option<String>,
    /// Where to start on the workflow's first run: `oldest` starts at the oldest available message,
    /// and `new` reads only messages published from then on.
    #[serde(default)]
    pub start: NatsStart,
    /// What to do when unread messages are no longer available because the stream discarded them or
    /// was recreated: `stop` stops the workflow and reports what is missing, and `continue` resumes
    /// from the oldest available message.
    #[serde(default)]
    pub on_loss: NatsLossPolicy,
    /// The name of the server-side consumer. Defaults to a name derived from the workflow and
    /// source names. The consumer is recreated on every start, so it must not be shared.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub durable_name: Option<String>,
    /// The JetStream domain, for a stream behind a leaf node.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub domain: Option<String>,
}

impl NatsConfig {
    /// Creates a default configuration for a URL and stream.
    pub fn new(url: impl Into<String>, stream: impl Into<String>) -> Self {
        Self {
            access: NatsConnectionConfig::new(url),
            stream: stream.into(),
            subject: None,
            start: NatsStart::default(),
            on_loss: NatsLossPolicy::default(),
            durable_name: None,
            domain: None,
        }
    }

    pub(crate) fn consumer_name(&self, cx: &SourceContext) -> String {
        let configured = self.durable_name.clone();
        configured.unwrap_or_else(|| consumer::default_name(cx))
    }
}

impl ConnectorConfig for NatsConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        let is_invalid = |c: char| c.is_whitespace() || c.is_control() || ".*>/\\".contains(c);
        let names = [
            ("stream", Some(&self.stream)),
            ("durable_name", self.durable_name.as_ref()),
        ];
        for (key, name) in names {
            if name.is_some_and(|name| name.is_empty() || name.contains(is_invalid)) {
                let message = "must not be empty or contain whitespace, `.`, `*`, `>`, `/` or `\\`";
                problems.add(format!("/{key}"), message);
            }
        }
        if self.subject.as_deref().is_some_and(|text| !is_filter(text)) {
            let message = "is not a valid subject filter. Use a form such as `orders.new`, `orders.*` or `orders.>`";
            problems.add("/subject", message);
        }
    }

    fn example() -> Value {
        json!({
            "url": "nats://nats.example.com:4222",
            "stream": "ORDERS",
            "credentials": "${file:/etc/hermod/nats.creds}",
        })
    }
}
