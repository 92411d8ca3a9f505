//! The `mongodb` sink, which writes messages as documents.

mod bulk;
mod change;
mod check;
mod claims;
mod config;
mod exchange;
mod fold;
mod legacy_ids;
mod name;
mod origins;
mod read_back;
mod tables;
mod unchanged;

use async_trait::async_trait;
use hermod_connectors_kit::{outcome::write_result, shared_targets::SharedTargets};
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, ErrorKind, Message, PreflightFinding, ReadBack, RecordOutcome,
    Sink, SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult,
    TableNotice, TargetRowId,
    internal::TableNotices,
    internal::{OutputLocator, OutputRole, SinkOutput},
};

use super::{
    client::{MongodbClient, MongodbMembers},
    config::MongodbConnectOptions,
    feedback::{WrittenCollections, in_database},
};
use crate::truncates::TargetTruncates;
use change::MongodbDocumentMapper;
use fold::FoldedMongodbBatch;
use legacy_ids::LegacyIds;

pub use config::{MongodbDocumentLayout, MongodbIdType, MongodbOperation, MongodbSinkConfig};

/// Writes messages to MongoDB as documents.
///
/// # Durability
/// Confirms `durable`: a write counts only once a majority of the replica set has journaled it.
pub struct MongodbSink {
    connect_options: MongodbConnectOptions,
    mapper: MongodbDocumentMapper,
    /// Opened for the first batch, and reopened after every failure.
    client: Option<MongodbClient>,
    shared_targets: SharedTargets,
    truncates: TargetTruncates,
    legacy_ids: LegacyIds,
    notices: TableNotices,
}

impl MongodbSink {
    async fn connect(&self) -> Result<MongodbClient, ConnectorError> {
        let client = MongodbClient::open(&self.connect_options, MongodbMembers::Primary).await?;
        client.wait_for_running_writes().await?;
        Ok(client)
    }

    async fn try_write(&mut self, batch: &Batch) -> Result<Vec<RecordOutcome>, ConnectorError> {
        let client = match self.client.take() {
            Some(client) => client,
            None => self.connect().await?,
        };
        let mapper = &self.mapper;
        let collection_of = |row: &Message| mapper.table_collection(row);
        let is_done = self.truncates.apply(&client, batch, collection_of).await?;
        let mut folded = FoldedMongodbBatch::new(mapper, batch, &is_done);
        self.legacy_ids
            .resolve(&client, &mut folded.changes)
            .await?;
        unchanged::fill_unchanged(&client, &mut folded.changes, mapper.format).await?;
        let outcomes = bulk::write(&client, &folded.changes, mapper.is_insert_only()).await?;
        self.truncates
            .record_origins(&client, batch, collection_of)
            .await;
        self.client = Some(client);

        for (change, index) in folded.changes.iter_mut().zip(&folded.last_message) {
            for detail in change.replaced.drain(..) {
                self.notices
                    .replaced(&batch.records[*index].message, detail);
            }
        }
        Ok(folded.outcomes(&outcomes))
    }
}

#[async_trait]
impl Sink for MongodbSink {
    fn take_notices(&mut self) -> Vec<TableNotice> {
        let mut notices = std::mem::take(&mut self.truncates.notices);
        notices.append(&mut self.shared_targets.notices);
        notices.append(&mut self.notices.take());
        notices
    }

    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.shared_targets
            .check(batch, "collection", |row| self.mapper.keyed_collection(row));
        let was_open = self.client.is_some();
        let outcomes = match self.try_write(batch).await {
            // Middleboxes often close idle connections. Every write is idempotent, so retry once.
            Err(_) if was_open => self.try_write(batch).await,
            result => result,
        }?;
        Ok(write_result(outcomes))
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        Ok(messages
            .iter()
            .map(|message| self.mapper.identify(message))
            .collect())
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: every document is acknowledged before `write` returns.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.client = None;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for MongodbSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mongodb",
        title: "MongoDB",
        summary: "Upserts and deletes MongoDB documents to match the messages.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        // A batch is folded to one change per document, so no change can overtake another.
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("MongoDB 8, as a replica set");
    type Config = MongodbSinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(5000, 8 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let mapper = MongodbDocumentMapper::from_config(&config);
        Ok(Self {
            connect_options: config.server.connect_options()?,
            mapper: mapper.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?,
            client: None,
            legacy_ids: LegacyIds::default(),
            notices: TableNotices::default(),
            truncates: TargetTruncates::new(cx.workflow),
            shared_targets: SharedTargets::new(config.merge_tables),
        })
    }

    fn terms(config: &Self::Config) -> SinkCapabilities {
        let capabilities = SinkCapabilities::new().with_parallel_lanes();
        if config.is_table_copy() {
            capabilities.truncating_before_snapshot()
        } else {
            capabilities
        }
    }

    fn output(config: &Self::Config, _workflow: &str, _role: OutputRole) -> Option<OutputLocator> {
        let target = (config.server.clone(), name::parse(&config.collection).ok()?);
        Some(OutputLocator::new(
            "mongodb",
            target,
            |(server, name)| async move {
                in_database::<dyn SinkOutput>(&server, Box::new(WrittenCollections(name))).await
            },
        ))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        config.connect().await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::run(config).await
    }

    async fn read_back(config: &Self::Config) -> Result<Option<Box<dyn ReadBack>>, ConnectorError> {
        Ok(Some(Box::new(read_back::MongodbReadBack::from_config(
            config,
        )?)))
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        config.connect().await?.discover().await
    }
}
