//! Configuration for the `mqtt` sink.

use hermod_connectors_kit::text::name;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ErrorKind, OutputFormat, SinkContext,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::mqtt::{
    config::MqttAccess,
    source::{MAX_CLIENT_ID_BYTES, default_qos},
    topic::MqttTopicTemplate,
};

/// Configuration for the `mqtt` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct MqttSinkConfig {
    /// The broker and credentials.
    #[serde(flatten)]
    pub access: MqttAccess,
    /// The topic to publish to. The placeholders `{table}`, `{schema}`, `{database}`, `{operation}`
    /// and `{key}` are replaced with the message's values.
    #[schemars(example = "orders/{table}")]
    pub topic: String,
    /// The quality of service: 1 is at least once, 2 is exactly once even across reconnects, and 0
    /// is not durable, so messages lost in transit are not resent.
    #[serde(default = "default_qos")]
    #[schemars(range(max = 2))]
    pub qos: u8,
    /// Whether the broker retains the last message of each topic for future subscribers. An empty
    /// payload clears it.
    #[serde(default)]
    pub retain: bool,
    /// How each message is encoded: `payload` sends the payload unchanged, and `json` sends the
    /// whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The maximum payload size that the broker accepts, in bytes. Larger messages become dead
    /// letters. With version 3.1.1, brokers acknowledge oversized messages and discard them.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub max_message_bytes: Option<usize>,
    /// Maximum number of unacknowledged messages. A lower limit announced by the broker takes
    /// precedence. A value of 1 guarantees that a temporarily rejected message is never overtaken
    /// by a later one, at the cost of much lower throughput.
    #[serde(default = "default_max_in_flight")]
    #[schemars(range(min = 1), extend("x-advanced" = true))]
    pub max_in_flight: u16,
}

fn default_max_in_flight() -> u16 {
    500
}

impl MqttSinkConfig {
    /// Creates a configuration for a URL and a topic with default values for all other options.
    pub fn new(url: impl Into<String>, topic: impl Into<String>) -> Self {
        Self {
            access: MqttAccess::new(url),
            topic: topic.into(),
            qos: default_qos(),
            retain: false,
            format: OutputFormat::default(),
            max_message_bytes: None,
            max_in_flight: default_max_in_flight(),
        }
    }

    pub(crate) fn topic_template(&self) -> Result<MqttTopicTemplate, ConnectorError> {
        let internal = |message| ConnectorError::new(ErrorKind::Internal, message);
        MqttTopicTemplate::parse(&self.topic).map_err(internal)
    }

    /// Returns the sink's client ID. Another node that drains the same sink gets a different one.
    pub(crate) fn client_id(&self, cx: &SinkContext) -> String {
        let configured = self.access.client_id.clone();
        let generate =
            || name::unique_name(&[&cx.workflow, &cx.sink, &cx.stream], MAX_CLIENT_ID_BYTES);
        configured.unwrap_or_else(generate)
    }
}

impl ConnectorConfig for MqttSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        if let Err(message) = MqttTopicTemplate::parse(&self.topic) {
            problems.add("/topic", message);
        }
    }

    fn example() -> Value {
        json!({
            "url": "mqtts://mqtt.example.com",
            "topic": "orders/{table}",
            "username": "hermod",
            "password": "${env:MQTT_PASSWORD}",
        })
    }
}
