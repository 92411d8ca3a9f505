//! Configuration for the `rabbitmq_queue` sink.

use hermod_sdk::{ConfigProblems, ConnectorConfig, ConnectorError, OutputFormat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::rabbitmq::{
    config::RabbitmqAccess,
    sink::publisher::{RabbitmqPublisher, RabbitmqRoute, default_max_in_flight},
    target::{self, RabbitmqQueueType},
};

/// Configuration for the `rabbitmq_queue` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct RabbitmqQueueOptions {
    /// Broker address and credentials.
    #[serde(flatten)]
    pub access: RabbitmqAccess,
    /// The queue to publish to. If `exchange` is set, this is the routing key instead, in which
    /// `{table}`, `{schema}`, `{database}` and `{operation}` are replaced with values from the
    /// message.
    #[schemars(example = &"orders")]
    pub queue_name: String,
    /// The exchange to publish to. It routes messages to queues by routing key.
    #[serde(default)]
    pub exchange: Option<String>,
    /// Creates a durable queue of this type, `quorum` or `classic`, if the queue does not exist. If
    /// unset, the queue must already exist.
    #[serde(default)]
    pub create: Option<RabbitmqQueueType>,
    /// The encoding of the message body: `payload` sends the payload unchanged, and `json` sends
    /// the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The maximum number of unconfirmed messages. With 1, a message that a full queue temporarily
    /// rejects is never overtaken by a later one, but throughput is many times lower.
    #[serde(default = "default_max_in_flight")]
    #[schemars(range(min = 1, max = 100_000), extend("x-advanced" = true))]
    pub max_in_flight: usize,
}

impl RabbitmqQueueOptions {
    /// Creates options for the given URL and queue, with defaults for everything else.
    pub fn new(url: impl Into<String>, queue_name: impl Into<String>) -> Self {
        Self {
            access: RabbitmqAccess::new(url),
            queue_name: queue_name.into(),
            exchange: None,
            create: None,
            format: OutputFormat::default(),
            max_in_flight: default_max_in_flight(),
        }
    }

    pub(crate) fn route(&self) -> Result<RabbitmqRoute, ConnectorError> {
        let exchange = self.exchange.as_deref().unwrap_or_default();
        Ok(RabbitmqRoute {
            exchange: target::validated_name(exchange)?,
            key: self.queue_name.clone(),
            is_queue: self.exchange.is_none(),
        })
    }

    pub(crate) fn publisher(&self) -> Result<RabbitmqPublisher, ConnectorError> {
        Ok(RabbitmqPublisher::new(
            self.access.clone(),
            self.route()?,
            self.format,
            self.create.map(RabbitmqQueueType::kind),
            self.max_in_flight,
        ))
    }
}

impl ConnectorConfig for RabbitmqQueueOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        match &self.exchange {
            None => target::check_name("/queue_name", &self.queue_name, problems),
            Some(name) => {
                target::check_name("/exchange", name, problems);
                if let Err(message) = target::short_string(&self.queue_name) {
                    problems.add("/queue_name", message);
                }
                if self.create.is_some() {
                    problems.add("/create", "cannot be used together with `exchange`");
                }
            }
        }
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
