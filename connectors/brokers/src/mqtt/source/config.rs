//! Configuration for the `mqtt` source.

use hermod_connectors_kit::text::name;
use hermod_sdk::{ConfigProblems, ConnectorConfig, SourceContext};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::mqtt::{
    client::MqttClientOptions,
    config::{MAX_CLIENT_ID_BYTES, MqttAccess, default_qos},
    topic::is_filter,
};

/// Configuration for the `mqtt` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct MqttSourceConfig {
    /// The broker and credentials.
    #[serde(flatten)]
    pub access: MqttAccess,
    /// The topic filters to subscribe to, such as `sensors/+/temperature` or `sensors/#`. With a
    /// shared subscription such as `$share/GROUP/sensors/#`, messages are distributed among the
    /// members of the group.
    #[schemars(length(min = 1))]
    pub topics: Vec<String>,
    /// The quality of service: 1 is at least once, 2 is exactly once, and 0 is not durable, so
    /// messages published while the source is disconnected or dropped in transit are lost.
    #[serde(default = "default_qos")]
    #[schemars(range(max = 2))]
    pub qos: u8,
    /// Whether the broker discards the session when the source disconnects. If so, messages
    /// published before it reconnects are lost.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub clean_session: bool,
    /// How long the broker keeps messages for a disconnected source, in seconds. Applies only to
    /// version 5; with 3.1.1 the broker's own setting is used.
    #[serde(default = "default_session_expiry_s")]
    #[schemars(range(min = 60), extend("x-advanced" = true, "x-unit" = "s"))]
    pub session_expiry_s: u32,
    /// Maximum number of messages that the broker sends before Hermod has stored the first of them.
    /// Applies only to version 5; with 3.1.1 the broker's own setting is used, which defaults to 20
    /// in Mosquitto.
    #[serde(default = "default_max_in_flight")]
    #[schemars(range(min = 1), extend("x-advanced" = true))]
    pub max_in_flight: u16,
}

/// Thirty days, which outlasts most unattended outages.
fn default_session_expiry_s() -> u32 {
    30 * 24 * 3600
}

/// Mosquitto's default. After a restart it resends messages beyond its own limit, even QoS 2
/// messages that it knows were received. Source: `persist_read.c` in Mosquitto 2.0.11.
fn default_max_in_flight() -> u16 {
    20
}

impl MqttSourceConfig {
    /// Creates a configuration for the given topics with default values for all other options.
    pub fn new(
        url: impl Into<String>,
        topics: impl IntoIterator<Item = impl Into<String>>,
    ) -> Self {
        Self {
            access: MqttAccess::new(url),
            topics: topics.into_iter().map(Into::into).collect(),
            qos: default_qos(),
            clean_session: false,
            session_expiry_s: default_session_expiry_s(),
            max_in_flight: default_max_in_flight(),
        }
    }

    /// Returns whether the broker keeps messages while the source is disconnected.
    pub(crate) fn has_persistent_session(&self) -> bool {
        self.qos > 0 && !self.clean_session
    }

    /// Returns the source's client ID.
    pub(crate) fn client_id(&self, cx: &SourceContext) -> String {
        let configured = self.access.client_id.clone();
        configured
            .unwrap_or_else(|| name::unique_name(&[&cx.workflow, &cx.source], MAX_CLIENT_ID_BYTES))
    }

    pub(crate) fn client_options<'a>(&self, id: &'a str) -> MqttClientOptions<'a> {
        MqttClientOptions {
            id,
            session_expiry_s: self
                .has_persistent_session()
                .then_some(self.session_expiry_s),
            receive_max: self.max_in_flight,
        }
    }
}

impl ConnectorConfig for MqttSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        for (index, topic) in self.topics.iter().enumerate() {
            if !is_filter(topic) {
                let message = "is not a valid topic filter. Use a form such as `a/b`, `a/+/b`, `a/#` or \
                     `$share/GROUP/a/#`";
                problems.add(format!("/topics/{index}"), message);
            }
        }
    }

    fn example() -> Value {
        json!({
            "url": "mqtts://mqtt.example.com",
            "topics": ["sensors/#"],
            "username": "hermod",
            "password": "${env:MQTT_PASSWORD}",
        })
    }
}
