//! The `nats_core` sink, which publishes to the current subscribers of a subject.

use async_nats::{PublishErrorKind, header::NATS_MESSAGE_ID};
use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality,
    ConnectorSpec, ConnectorStability, DeliveryGuarantee, ErrorKind, OutputFormat, RecordOutcome,
    Sink, SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult,
    internal::{OutputLocator, OutputRole},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::nats::{
    client::NatsConnection, config::NatsConnectionConfig, feedback, headers,
    subject::NatsSubjectRoute,
};

/// Configuration for the `nats_core` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct NatsCoreOptions {
    /// Server addresses and credentials.
    #[serde(flatten)]
    pub access: NatsConnectionConfig,
    /// The subject to publish to. Delivery is not durable: a message without subscribers is lost.
    /// Use the `nats` sink to publish to a stream. `{table}`, `{schema}`, `{database}`,
    /// `{operation}` and `{key}` are replaced with the message's values.
    #[schemars(example = "orders.{table}")]
    pub subject: String,
    /// The message encoding: `payload` sends the unmodified payload, and `json` sends the entire
    /// message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
}

impl NatsCoreOptions {
    /// Creates a default configuration for a URL and subject.
    pub fn new(url: impl Into<String>, subject: impl Into<String>) -> Self {
        Self {
            access: NatsConnectionConfig::new(url),
            subject: subject.into(),
            format: OutputFormat::default(),
        }
    }

    fn route(&self) -> Result<NatsSubjectRoute, ConnectorError> {
        let internal_error = |message| ConnectorError::new(ErrorKind::Internal, message);
        NatsSubjectRoute::parse(&self.subject).map_err(internal_error)
    }
}

impl ConnectorConfig for NatsCoreOptions {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        if let Err(message) = NatsSubjectRoute::parse(&self.subject) {
            problems.add("/subject", message);
        }
    }

    fn example() -> Value {
        json!({"url": "nats://nats.example.com:4222", "subject": "prices.{key}"})
    }
}

/// Publishes messages to Core NATS subjects.
///
/// # Durability
/// None. A confirmation means only that the server received the message. It forwards the message to
/// current subscribers and stores nothing.
pub struct NatsCoreSink {
    options: NatsCoreOptions,
    route: NatsSubjectRoute,
    connection: Option<NatsConnection>,
}

impl NatsCoreSink {
    async fn send(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let connection = match &self.connection {
            Some(connection) => connection,
            None => self
                .connection
                .insert(NatsConnection::open(&self.options.access).await?),
        };
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            let message = &record.message;
            let prepared = self.route.subject(message).and_then(|subject| {
                let mut headers = headers::encode(message)?;
                headers.insert(NATS_MESSAGE_ID, &*message.id);
                Ok((subject, headers))
            });
            let (subject, headers) = match prepared {
                Ok(prepared) => prepared,
                Err(reason) => {
                    outcomes.push(RecordOutcome::Rejected { reason });
                    continue;
                }
            };
            let payload = self.options.format.body(message);
            let publish = async {
                let sent = connection
                    .client
                    .publish_with_headers(subject, headers, payload);
                match sent.await {
                    Ok(()) => Ok(RecordOutcome::Written),
                    Err(error) if error.kind() == PublishErrorKind::Send => {
                        let message = "cannot publish the message";
                        Err(ConnectorError::new(ErrorKind::Unavailable, message).with_source(error))
                    }
                    Err(error) => Ok(RecordOutcome::Rejected {
                        reason: error.to_string(),
                    }),
                }
            };
            outcomes.push(connection.run(publish).await?);
        }
        connection.round_trip().await?;
        Ok(SinkWriteResult::Each(outcomes))
    }
}

#[async_trait]
impl Sink for NatsCoreSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let result = self.send(batch).await;
        if result.is_err() {
            self.connection = None;
        }
        result
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.connection = None;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for NatsCoreSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "nats_core",
        title: "Core NATS (not durable)",
        summary: "Publishes messages to a NATS subject. Not durable: only connected subscribers receive them.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("nats-server 2.15 and 2.9");
    type Config = NatsCoreOptions;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(8192, 8 << 20));

    async fn open(options: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        Ok(Self {
            route: options.route()?,
            connection: Some(NatsConnection::open(&options.access).await?),
            options,
        })
    }

    fn terms(_options: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new().appending().with_parallel_lanes()
    }

    fn output(config: &Self::Config, workflow: &str, role: OutputRole) -> Option<OutputLocator> {
        Some(feedback::output(
            &config.access,
            &config.subject,
            workflow,
            role,
        ))
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        NatsConnection::open(&options.access)
            .await?
            .round_trip()
            .await
    }
}
