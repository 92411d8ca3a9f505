//! The `kafka` sink.

mod check;
mod config;
mod offset_store;
mod output;
mod remote_buffer;
mod router;
mod session;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, CommittedOffset, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, Dataset, DeliveryGuarantee, ErrorKind, PreflightFinding, RemoteLog,
    RemoteLogName, Sink, SinkCapabilities, SinkConnector, SinkContext, SinkDurability,
    SinkWriteResult, TargetScan,
    internal::{OutputLocator, OutputRole},
};

use super::{error::fenced_as_retryable, preflight, scanner::KafkaTopicScanner, topic::describe};
use remote_buffer::KafkaRemoteBuffer;
use session::{KafkaSinkSession, KafkaSinkTarget};

pub use config::{KafkaCompression, KafkaSinkConfig};

/// Number of records to read back at a time.
const SCAN_BATCH_RECORDS: usize = 500;

/// Writes messages to an Apache Kafka topic.
///
/// # Durability
/// Confirms `durable`: all in-sync replicas have the message. Kafka leaves it to the operating
/// system when they flush it to disk.
///
/// # Cancel safety
/// Dropping a `write` ends its session. The next session reads the committed offset to find out
/// whether the transaction committed.
pub struct KafkaSink {
    target: KafkaSinkTarget,
    exactly_once: bool,
    session: Option<KafkaSinkSession>,
    committed: Vec<CommittedOffset>,
}

impl KafkaSink {
    async fn session(&mut self) -> Result<KafkaSinkSession, ConnectorError> {
        if let Some(session) = self.session.take() {
            return Ok(session);
        }
        if !self.exactly_once {
            return KafkaSinkSession::open_at_least_once(&mut self.target).await;
        }
        let (session, committed) = KafkaSinkSession::open_exactly_once(&mut self.target).await?;
        self.committed = committed;
        Ok(session)
    }

    /// Closes a failed session and returns the error to report to the engine.
    async fn handle_failure(
        &mut self,
        session: KafkaSinkSession,
        error: ConnectorError,
    ) -> ConnectorError {
        session.close().await;
        if error.kind() != ErrorKind::Fenced || !self.exactly_once {
            return error;
        }
        // I5: another producer may have taken our transactional ID. Stop only if it belongs to a
        // newer owner.
        match self.session().await {
            Ok(session) => self.session = Some(session),
            Err(error) => return error,
        }
        fenced_as_retryable(error)
    }
}

#[async_trait]
impl Sink for KafkaSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut session = self.session().await?;
        match session.write(&mut self.target, batch).await {
            Ok(result) => {
                self.session = Some(session);
                Ok(result)
            }
            Err(error) => Err(self.handle_failure(session, error).await),
        }
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: `write` returns only after the acknowledgment.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        if let Some(session) = self.session.take() {
            session.close().await;
        }
        Ok(())
    }

    fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let mut session = self.session().await?;
        match session.rewind(&self.target, last).await {
            Ok(()) => {
                self.session = Some(session);
                Ok(())
            }
            Err(error) => Err(self.handle_failure(session, error).await),
        }
    }
}

#[async_trait]
impl SinkConnector for KafkaSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "kafka",
        title: "Apache Kafka",
        summary: "Writes messages to topics. Each batch is committed in one transaction with its offset.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Transactional,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Apache Kafka 4.2 and 4.4");
    type Config = KafkaSinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(10_000, 8 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let kafka = config.access().connect().await?;
        let mut sink = Self {
            target: KafkaSinkTarget::new(kafka, &config, cx)?,
            exactly_once: config.exactly_once,
            session: None,
            committed: Vec::new(),
        };
        sink.session = Some(sink.session().await?);
        Ok(sink)
    }

    fn output(config: &Self::Config, workflow: &str, role: OutputRole) -> Option<OutputLocator> {
        Some(output::locator(config, workflow, role))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let kafka = config.access().connect().await?;
        if config.has_fixed_topic() && !config.create_topics {
            describe(&kafka, &config.topic).await?;
        }
        Ok(())
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        let capabilities = SinkCapabilities::new().appending();
        if config.exactly_once {
            // A single committed offset covers all messages, so they cannot be split into lanes.
            capabilities
        } else {
            capabilities.with_parallel_lanes()
        }
    }

    async fn journal(
        config: &Self::Config,
        name: &RemoteLogName,
    ) -> Result<Option<Box<dyn RemoteLog>>, ConnectorError> {
        if !config.has_fixed_topic() {
            let message = "a remote buffer needs a `topic` without placeholders";
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        }
        Ok(Some(Box::new(KafkaRemoteBuffer::open(config, name).await?)))
    }

    async fn scan(config: &Self::Config) -> Result<Option<Box<dyn TargetScan>>, ConnectorError> {
        if !config.has_fixed_topic() {
            return Ok(None);
        }
        let kafka = config.access().connect().await?;
        let scanner = KafkaTopicScanner::open(&kafka, &config.topic, SCAN_BATCH_RECORDS).await?;
        Ok(Some(Box::new(scanner)))
    }

    fn repeats(config: &Self::Config) -> DeliveryGuarantee {
        if config.exactly_once {
            DeliveryGuarantee::Transactional
        } else {
            DeliveryGuarantee::AtLeastOnce
        }
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::sink(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        let kafka = config.access().connect().await?;
        preflight::discover(&kafka).await
    }
}
