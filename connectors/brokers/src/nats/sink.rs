//! The `nats` sink, which publishes to JetStream and waits for acknowledgments.

mod check;
mod config;
pub(crate) mod core_nats;
mod duplicate;
mod publisher;
mod recent_ids;
mod remote_buffer;
mod scan;

use std::time::Instant;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, PreflightFinding, RemoteLog, RemoteLogName, Sink, SinkCapabilities,
    SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TargetScan,
    internal::{OutputLocator, OutputRole},
};

use super::{client::NatsConnection, feedback, preflight, subject::NatsSubjectRoute};
use publisher::{JetStreamPublisher, UnacknowledgedPublishes};
use remote_buffer::NatsRemoteBuffer;
use scan::NatsSubjectScan;

pub use config::NatsOptions;

/// Publishes messages to JetStream and waits for each one to be stored.
///
/// # Durability
/// Confirms at the `accepted` level: a majority of the stream's replicas have the message. By
/// default, the server syncs to disk only every two minutes, so a power failure can lose messages
/// that only one server holds.
pub struct NatsJetStreamSink {
    options: NatsOptions,
    route: NatsSubjectRoute,
    publisher: Option<JetStreamPublisher>,
    unacknowledged: UnacknowledgedPublishes,
    /// The IDs of the messages dropped as duplicates, until the engine takes them.
    duplicates: Vec<hermod_sdk::Text>,
}

#[async_trait]
impl Sink for NatsJetStreamSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let started = Instant::now();
        let result = self.send(batch).await;
        if result.is_ok() {
            self.unacknowledged = UnacknowledgedPublishes::None;
            self.publisher
                .take_if(|publisher| publisher.must_reconnect());
        } else {
            // I4: on the same connection, later messages might be stored although earlier ones were
            // lost.
            self.publisher = None;
            if let UnacknowledgedPublishes::None = self.unacknowledged {
                self.unacknowledged = UnacknowledgedPublishes::Since(started);
            }
        }
        result
    }

    fn take_duplicates(&mut self) -> Vec<hermod_sdk::Text> {
        std::mem::take(&mut self.duplicates)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // `write` returns only after every message is acknowledged.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.publisher = None;
        Ok(())
    }
}

impl NatsJetStreamSink {
    async fn send(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let publisher = match &mut self.publisher {
            Some(publisher) => publisher,
            slot => slot.insert(JetStreamPublisher::open(&self.options).await?),
        };
        publisher
            .load_recent_ids(&self.route, batch, self.unacknowledged)
            .await?;
        self.duplicates.clear();
        publisher
            .send(&self.route, batch, &mut self.duplicates)
            .await
    }
}

#[async_trait]
impl SinkConnector for NatsJetStreamSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "nats",
        title: "NATS JetStream",
        summary: "Publishes messages to NATS JetStream, with acknowledgments and deduplication by message ID.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("nats-server 2.15 and 2.9");
    type Config = NatsOptions;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(8192, 8 << 20));

    async fn open(options: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let route = options.route()?;
        let publisher = JetStreamPublisher::open(&options).await?;
        Ok(Self {
            options,
            route,
            publisher: Some(publisher),
            duplicates: Vec::new(),
            unacknowledged: UnacknowledgedPublishes::FromPreviousRun,
        })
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
        NatsConnection::open(&options.access).await.map(drop)
    }

    fn terms(_options: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new().appending()
    }

    async fn journal(
        options: &Self::Config,
        name: &RemoteLogName,
    ) -> Result<Option<Box<dyn RemoteLog>>, ConnectorError> {
        Ok(Some(Box::new(NatsRemoteBuffer::open(options, name).await?)))
    }

    async fn scan(options: &Self::Config) -> Result<Option<Box<dyn TargetScan>>, ConnectorError> {
        Ok(Some(Box::new(NatsSubjectScan::open(options).await?)))
    }

    async fn check(options: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check_sink(options, &options.route()?).await
    }

    async fn discover(options: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::discover_subjects(&options.access, options.domain.as_deref()).await
    }
}
