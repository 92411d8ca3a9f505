//! The `rabbitmq` sink, which publishes to a stream with publisher confirms.

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, Dataset, DeliveryGuarantee, OutputFormat, PreflightFinding, Sink,
    SinkConnector, SinkContext, SinkDurability, SinkWriteResult,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::publisher::{RabbitmqPublisher, RabbitmqRoute, default_max_in_flight};
use crate::rabbitmq::{
    client::AmqpClient,
    config::RabbitmqAccess,
    preflight,
    target::{self, AmqpQueueKind},
};

/// Configuration for the `rabbitmq` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct RabbitmqStreamOptions {
    /// Broker address and credentials.
    #[serde(flatten)]
    pub access: RabbitmqAccess,
    /// The stream to publish to.
    #[schemars(example = &"orders")]
    pub stream_name: String,
    /// Whether to create the stream if it does not exist. The new stream retains all messages
    /// unless a broker policy limits it.
    #[serde(default)]
    pub create: bool,
    /// The encoding of the message body: `payload` sends the payload unchanged, and `json` sends
    /// the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The maximum number of unconfirmed messages.
    #[serde(default = "default_max_in_flight")]
    #[schemars(range(min = 1, max = 100_000), extend("x-advanced" = true))]
    pub max_in_flight: usize,
}

impl RabbitmqStreamOptions {
    /// Creates options for the given URL and stream, with defaults for everything else.
    pub fn new(url: impl Into<String>, stream_name: impl Into<String>) -> Self {
        Self {
            access: RabbitmqAccess::new(url),
            stream_name: stream_name.into(),
            create: false,
            format: OutputFormat::default(),
            max_in_flight: default_max_in_flight(),
        }
    }
}

impl ConnectorConfig for RabbitmqStreamOptions {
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

/// Publishes messages to a stream and waits for each to be confirmed.
///
/// # Durability
/// Confirms at the `accepted` level: a majority of the stream's nodes have the message in memory.
/// RabbitMQ never fsyncs streams, so the most recently confirmed messages can be lost if all of
/// those machines crash.
pub struct RabbitmqStreamSink(RabbitmqPublisher);

#[async_trait]
impl Sink for RabbitmqStreamSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.0.write(batch).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // `write` returns only after every message has been confirmed.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for RabbitmqStreamSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "rabbitmq",
        title: "RabbitMQ stream",
        summary: "Publishes messages to a RabbitMQ stream, with publisher confirms.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("RabbitMQ 3.10");
    type Config = RabbitmqStreamOptions;

    async fn open(options: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let route = RabbitmqRoute {
            exchange: "".into(),
            key: options.stream_name,
            is_queue: true,
        };
        let mut publisher = RabbitmqPublisher::new(
            options.access,
            route,
            options.format,
            options.create.then_some(AmqpQueueKind::Stream),
            options.max_in_flight,
        );
        publisher.ensure_connected().await?;
        Ok(Self(publisher))
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let connection = AmqpClient::open(&options.access).await?;
        connection.close().await;
        Ok(())
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let connection = AmqpClient::open(&options.access).await?;
        let stream = target::validated_name(&options.stream_name)?;
        let findings = preflight::check_stream_sink(&connection, &stream, options.create).await;
        connection.close().await;
        findings
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::discover_named(&options.access, "stream", &options.stream_name).await
    }
}
