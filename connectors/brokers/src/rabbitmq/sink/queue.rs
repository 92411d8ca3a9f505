//! The `rabbitmq_queue` sink, which publishes to queues with publisher confirms.

mod check;
mod config;
mod read_back;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, PreflightFinding, ReadBack, Sink, SinkCapabilities, SinkConnector,
    SinkContext, SinkDurability, SinkWriteResult,
};

use super::publisher::RabbitmqPublisher;
use crate::rabbitmq::{client::AmqpClient, preflight};
use read_back::RabbitmqReadBack;

pub use config::RabbitmqQueueOptions;

/// Publishes messages to a queue or an exchange and waits for each to be confirmed.
///
/// # Durability
/// Confirms at the `accepted` level. Messages are persistent: a quorum queue writes them to disk on
/// a majority of its nodes, and a classic queue writes them to one disk, which newer brokers do not
/// fsync. A non-durable queue persists nothing.
pub struct RabbitmqQueueSink(RabbitmqPublisher);

#[async_trait]
impl Sink for RabbitmqQueueSink {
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
impl SinkConnector for RabbitmqQueueSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "rabbitmq_queue",
        title: "RabbitMQ queue",
        summary: "Publishes messages to a RabbitMQ queue or exchange, with publisher confirms.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("RabbitMQ 3.10");
    type Config = RabbitmqQueueOptions;

    async fn open(options: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let mut publisher = options.publisher()?;
        publisher.ensure_connected().await?;
        Ok(Self(publisher))
    }

    fn terms(_options: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new().with_parallel_lanes()
    }

    async fn probe(options: &Self::Config) -> Result<(), ConnectorError> {
        let connection = AmqpClient::open(&options.access).await?;
        connection.close().await;
        Ok(())
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let connection = AmqpClient::open(&options.access).await?;
        let findings = check::check_queue_sink(&connection, options).await;
        connection.close().await;
        findings
    }

    async fn read_back(
        options: &Self::Config,
    ) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        Ok(Some(Box::new(RabbitmqReadBack::new(options)?)))
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        match &options.exchange {
            None => preflight::discover_named(&options.access, "queue", &options.queue_name).await,
            Some(_) => Ok(Vec::new()),
        }
    }
}
