//! Configuration for the `rabbitmq_queue` source.

use hermod_sdk::{ConfigProblems, ConnectorConfig, ConnectorError};
use lapin::types::ShortString;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::rabbitmq::{
    config::RabbitmqAccess,
    consumer::default_prefetch,
    target::{self, RabbitmqQueueType},
};

/// Configuration for the `rabbitmq_queue` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct RabbitmqQueueConfig {
    /// Broker address and credentials.
    #[serde(flatten)]
    pub access: RabbitmqAccess,
    /// The queue to consume.
    #[schemars(example = &"orders")]
    pub queue_name: String,
    /// Creates a durable queue of this type, `quorum` or `classic`, if the queue does not exist. If
    /// unset, the queue must already exist.
    #[serde(default)]
    pub create: Option<RabbitmqQueueType>,
    /// Whether other consumers may read the queue at the same time. If enabled, message order is
    /// not guaranteed after a lost connection.
    #[serde(default)]
    pub shared: bool,
    /// The maximum number of unacknowledged messages that the broker delivers.
    #[serde(default = "default_prefetch")]
    #[schemars(range(min = 1, max = 2000), extend("x-advanced" = true))]
    pub prefetch: u16,
}

impl RabbitmqQueueConfig {
    /// Creates a configuration for the given URL and queue, with defaults for everything else.
    pub fn new(url: impl Into<String>, queue_name: impl Into<String>) -> Self {
        Self {
            access: RabbitmqAccess::new(url),
            queue_name: queue_name.into(),
            create: None,
            shared: false,
            prefetch: default_prefetch(),
        }
    }

    pub(crate) fn queue(&self) -> Result<ShortString, ConnectorError> {
        target::validated_name(&self.queue_name)
    }
}

impl ConnectorConfig for RabbitmqQueueConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        target::check_name("/queue_name", &self.queue_name, problems);
    }

    fn example() -> Value {
        json!({
            "url": "amqp://rabbitmq.example.com:5672",
            "username": "hermod",
            "password": "${env:RABBITMQ_PASSWORD}",
            "queue_name": "orders",
        })
    }
}
