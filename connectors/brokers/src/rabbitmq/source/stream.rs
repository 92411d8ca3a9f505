//! The `rabbitmq` source, which reads a stream from a position that Hermod stores.

mod config;
mod position;
mod reader;
mod seek;

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, ErrorCause, ErrorKind, GapRemedy, Message, Position, PreflightFinding,
    ReadLimit, ReadOutcome, SinkDurability, Source, SourceCapabilities, SourceConnector,
    SourceContext, SourceReport,
};

use crate::rabbitmq::{client::AmqpClient, preflight, target};
use reader::RabbitmqStreamReader;

pub use config::{RabbitmqLossPolicy, RabbitmqStartFrom, RabbitmqStreamConfig};
pub use position::RabbitmqStreamPosition;

/// Reads a RabbitMQ stream.
pub struct RabbitmqStreamSource(RabbitmqStreamReader);

#[async_trait]
impl Source for RabbitmqStreamSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.0.read(limit).await.map(ReadOutcome::Batch)
    }

    fn mark_each(&mut self, enabled: bool) {
        self.0.position_per_message = enabled;
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        // The broker stores no offset for this consumer.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl SourceConnector for RabbitmqStreamSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "rabbitmq",
        title: "RabbitMQ stream",
        summary: "Reads a RabbitMQ stream and resumes where it left off, without gaps.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("RabbitMQ 3.10");
    type Config = RabbitmqStreamConfig;
    type At = RabbitmqStreamPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let on_loss = config.on_loss;
        RabbitmqStreamReader::open(config, position, cx.generation, on_loss)
            .await
            .map(Self)
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        _: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        RabbitmqStreamReader::open(
            config,
            position,
            cx.generation,
            RabbitmqLossPolicy::Continue,
        )
        .await
        .map(Self)
    }

    fn terms(_: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).with_gap_remedies(&[GapRemedy::Accept])
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let connection = AmqpClient::open(&config.access).await?;
        let stream = target::find(&connection, &config.stream()?).await;
        connection.close().await;
        stream?
            .map(drop)
            .ok_or_else(|| stream_not_found(&config.stream_name))
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let connection = AmqpClient::open(&config.access).await?;
        let findings = preflight::check_stream_source(&connection, &config.stream()?).await;
        connection.close().await;
        findings
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::discover_named(&config.access, "stream", &config.stream_name).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        let mut config = config.clone();
        config.stream_name = dataset.name.to_string();
        reader::sample(&config, messages).await
    }
}

fn stream_not_found(stream: &str) -> ConnectorError {
    let message = format!("stream `{stream}` does not exist");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_cause(ErrorCause::MissingObject)
        .with_remedy("create a durable queue with the argument `x-queue-type: stream`")
}
