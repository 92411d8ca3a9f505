//! Configuration of the sink `mqtt`.

use hermod_sdk::{ConnectorConfig, ConnectorError, ErrorKind, Format, Problems, SinkContext};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    mqtt::{
        access::MqttAccess,
        source::{NAME_BYTES_MAX, default_qos},
        topic::Route,
    },
    text::name,
};

/// Configuration of the sink `mqtt`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct MqttSinkConfig {
    /// Where the server is, and who Hermod is there.
    #[serde(flatten)]
    pub access: MqttAccess,
    /// Topic that messages are sent to. `{table}`, `{schema}`, `{database}`, `{operation}` and `{key}` stand for those of the message.
    #[schemars(example = "orders/{table}")]
    pub topic: String,
    /// How messages are handed over: 1 at least once, 2 once also where a connection breaks, 0 not durable: what gets lost on the way is
    /// gone.
    #[serde(default = "default_qos")]
    #[schemars(range(max = 2))]
    pub qos: u8,
    /// Whether the server keeps the last message of each topic for those who listen later. An empty payload removes it.
    #[serde(default)]
    pub retain: bool,
    /// What is sent of each message: `payload` is the payload as it came, `json` is the whole message as one JSON object.
    #[serde(default)]
    pub format: Format,
    /// Longest payload that the server takes, in bytes; a longer one becomes a dead letter. With version 3.1.1 servers confirm those and
    /// throw them away.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub max_message_bytes: Option<usize>,
    /// Most unacknowledged messages; a lower limit of the broker takes precedence. With 1 a message that the server refuses for now can never be
    /// passed by a later one, and sending takes many times as long.
    #[serde(default = "default_max_in_flight")]
    #[schemars(range(min = 1), extend("x-advanced" = true))]
    pub max_in_flight: u16,
}

fn default_max_in_flight() -> u16 {
    500
}

impl MqttSinkConfig {
    /// Returns the defaults for an address and a topic.
    pub fn new(url: impl Into<String>, topic: impl Into<String>) -> Self {
        Self {
            access: MqttAccess::new(url),
            topic: topic.into(),
            qos: default_qos(),
            retain: false,
            format: Format::default(),
            max_message_bytes: None,
            max_in_flight: default_max_in_flight(),
        }
    }

    pub(super) fn route(&self) -> Result<Route, ConnectorError> {
        let wrong = |message| ConnectorError::new(ErrorKind::Internal, message);
        Route::parse(&self.topic).map_err(wrong)
    }

    /// Returns the name by which the server knows the sink. Another node that drains the same sink has another one.
    pub(super) fn client_id(&self, cx: &SinkContext) -> String {
        let given = self.access.client_id.clone();
        let own = || name::own(&[&cx.workflow, &cx.sink, &cx.stream], NAME_BYTES_MAX);
        given.unwrap_or_else(own)
    }
}

impl ConnectorConfig for MqttSinkConfig {
    fn check(&self, problems: &mut Problems) {
        self.access.check(problems);
        if let Err(message) = Route::parse(&self.topic) {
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
