//! The `mongodb` source, which snapshots collections and follows their change stream.

mod adjust;
mod change_stream;
mod check;
mod config;
mod event;
mod filter;
mod history;
mod output;
mod position;
mod query;
mod reader;
mod scope;
mod status;
mod tables;

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, ErrorKind, GapRemedy, Message, Position, PreflightFinding, ReadLimit,
    ReadOutcome, SinkDurability, Source, SourceCapabilities, SourceCommand, SourceConnector,
    SourceContext, SourceReport, TableNotice,
    internal::{InputLocator, InputPattern},
};

use reader::MongodbReader;
use status::SharedSourceStatus;

pub use config::{MongodbImages, MongodbReadPreference, MongodbSnapshot, MongodbSourceConfig};
pub use position::MongodbPosition;

/// Reads the documents of collections and their changes.
pub struct MongodbSource {
    state: ReaderState,
    status: SharedSourceStatus,
    generation: u64,
    position_every_message: bool,
}

enum ReaderState {
    Idle(Box<MongodbReader>),
    /// The fetch is kept here, so that it continues if a read is canceled.
    Fetching(BoxFuture<'static, Result<Box<MongodbReader>, ConnectorError>>),
    /// With the failure, until a read has returned it.
    Closed(Option<ConnectorError>),
}

impl MongodbSource {
    /// Finishes the fetch in progress, and returns the reader unless it has failed.
    ///
    /// # Cancel safety
    /// The next call continues the fetch.
    async fn idle_reader(&mut self) -> Option<&mut MongodbReader> {
        if let ReaderState::Fetching(fetch) = &mut self.state {
            self.state = match fetch.await {
                Ok(reader) => ReaderState::Idle(reader),
                Err(error) => ReaderState::Closed(Some(error)),
            };
        }
        match &mut self.state {
            ReaderState::Idle(reader) => Some(reader),
            _ => None,
        }
    }
}

fn closed_error() -> ConnectorError {
    let message = "the connection has failed; the source must be reopened";
    ConnectorError::new(ErrorKind::Unavailable, message)
}

#[async_trait]
impl Source for MongodbSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let (generation, marks_each) = (self.generation, self.position_every_message);
        loop {
            if let Some(reader) = self.idle_reader().await {
                if let Some(batch) = reader.output.take(limit, generation, marks_each)? {
                    return Ok(ReadOutcome::Batch(batch));
                }
                if reader.has_ended() {
                    return Ok(ReadOutcome::End);
                }
            }
            self.state =
                match std::mem::replace(&mut self.state, ReaderState::Closed(None)) {
                    ReaderState::Idle(mut reader) => ReaderState::Fetching(Box::pin(async move {
                        reader.fetch().await.map(|()| reader)
                    })),
                    ReaderState::Closed(Some(error)) => return Err(error),
                    _ => return Err(closed_error()),
                };
        }
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_every_message = enabled;
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        // The server retains nothing on our behalf.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.state = ReaderState::Closed(None);
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.status.lock().report()
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        std::mem::take(&mut self.status.lock().notices)
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        let reader = self.idle_reader().await.ok_or_else(closed_error)?;
        reader.execute(command).await
    }
}

impl MongodbSource {
    async fn start(
        config: MongodbSourceConfig,
        position: Option<Position>,
        cx: &SourceContext,
        remedy: Option<GapRemedy>,
    ) -> Result<Self, ConnectorError> {
        let stored = position.map(|position| position.decode::<MongodbPosition>());
        let status = SharedSourceStatus::new(&config);
        let reader =
            MongodbReader::open(config, stored.transpose()?, status.clone(), remedy).await?;
        Ok(Self {
            state: ReaderState::Idle(Box::new(reader)),
            status,
            generation: cx.generation,
            position_every_message: true,
        })
    }
}

#[async_trait]
impl SourceConnector for MongodbSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mongodb",
        title: "MongoDB",
        summary: "Takes a snapshot of MongoDB collections, then follows their change stream.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> =
        Some("MongoDB 8, as a replica set and as a sharded cluster");
    type Config = MongodbSourceConfig;
    type At = MongodbPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        Self::start(config, position, &cx, None).await
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        remedy: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        Self::start(config, position, &cx, Some(remedy)).await
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC)
            .bounded(config.snapshot == MongodbSnapshot::Only)
            .with_gap_remedies(&[GapRemedy::Snapshot, GapRemedy::Accept])
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        // A snapshot alone reads only the collections that exist when it starts.
        let has_pattern = config.collection.is_empty() && config.snapshot != MongodbSnapshot::Only;
        has_pattern.then(|| {
            InputLocator::new("mongodb", config.clone(), |config| async move {
                let collections = scope::CollectionScope::new(scope::ScopeSettings::of(&config))?;
                super::feedback::in_database::<dyn InputPattern>(
                    &config.server,
                    Box::new(collections),
                )
                .await
            })
        })
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        config.connect().await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::run(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        config.connect().await?.discover().await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        count: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        check::sample(config, &dataset.name, count).await
    }
}
