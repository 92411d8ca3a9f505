//! The `mongodb` sink, which writes messages as documents.

mod bulk;
mod change;
mod check;
mod config;
mod fold;
mod name;
mod read_back;
mod unchanged;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, ErrorKind, PreflightFinding, ReadBack, RecordOutcome, Sink,
    SinkCapabilities, SinkConnector, SinkContext, SinkDurability, SinkWriteResult, TableNotice,
};

use super::{client::MongodbConnection, config::MongodbConnectOptions};
use crate::shared_targets::SharedTargets;
use change::MongodbDocumentMapper;
use fold::FoldedMongodbBatch;

pub use config::{MongodbDocumentLayout, MongodbIdType, MongodbOperation, MongodbSinkConfig};

/// Writes messages to MongoDB as documents.
///
/// # Durability
/// Confirms `durable`: a write counts only once a majority of the replica set has journaled it.
pub struct MongodbSink {
    connect_options: MongodbConnectOptions,
    mapper: MongodbDocumentMapper,
    /// Opened for the first batch, and reopened after every failure.
    connection: Option<MongodbConnection>,
    shared_targets: SharedTargets,
}

impl MongodbSink {
    async fn try_write(&mut self, batch: &Batch) -> Result<Vec<RecordOutcome>, ConnectorError> {
        let mut folded = FoldedMongodbBatch::new(&self.mapper, batch);
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => MongodbConnection::open(&self.connect_options).await?,
        };
        // The connection is kept only on success, because the primary may have changed after a
        // failure.
        let connection = self.connection.insert(connection);
        unchanged::fill_unchanged(connection, &mut folded.changes, self.mapper.format).await?;
        let change_outcomes =
            bulk::write(connection, &folded.changes, self.mapper.is_insert_only()).await?;
        Ok(folded.outcomes(&change_outcomes))
    }
}

#[async_trait]
impl Sink for MongodbSink {
    fn take_notices(&mut self) -> Vec<TableNotice> {
        std::mem::take(&mut self.shared_targets.notices)
    }

    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.shared_targets
            .check(batch, "collection", |row| self.mapper.keyed_collection(row));
        // A canceled write leaves an unread response on the connection.
        self.connection.take_if(|connection| !connection.is_ready());
        let was_open = self.connection.is_some();
        let mut result = self.try_write(batch).await;
        if result.is_err() {
            self.connection = None;
            // Middleboxes often close idle connections. Every write is idempotent, so retry once.
            if was_open {
                result = self.try_write(batch).await;
            }
        }
        let outcomes = result.inspect_err(|_| self.connection = None)?;
        let is_written = |outcome: &RecordOutcome| *outcome == RecordOutcome::Written;
        Ok(if outcomes.iter().all(is_written) {
            SinkWriteResult::All
        } else {
            SinkWriteResult::Each(outcomes)
        })
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: every document is acknowledged before `write` returns.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.connection = None;
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for MongodbSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mongodb",
        title: "MongoDB",
        summary: "Upserts and deletes MongoDB documents to match the messages. Tested against \
         FerretDB; not verified against MongoDB.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::Idempotent,
        rereadable: false,
        // A batch is folded to one change per document, so no change can overtake another.
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("FerretDB 1.24, not a real MongoDB");
    type Config = MongodbSinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(5000, 8 << 20));

    async fn open(config: Self::Config, _: SinkContext) -> Result<Self, ConnectorError> {
        let mapper = MongodbDocumentMapper::from_config(&config);
        Ok(Self {
            connect_options: config.server.connect_options()?,
            mapper: mapper.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?,
            connection: None,
            shared_targets: SharedTargets::new(config.merge_tables),
        })
    }

    fn terms(_config: &Self::Config) -> SinkCapabilities {
        SinkCapabilities::new().with_parallel_lanes()
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        MongodbConnection::open(&config.server.connect_options()?)
            .await
            .map(drop)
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
        let mut connection = MongodbConnection::open(&config.server.connect_options()?).await?;
        connection.collections().await
    }
}
