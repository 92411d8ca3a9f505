//! The `mongodb` source, which snapshots a collection and follows its change stream.

mod check;
mod config;
mod event;
mod position;
mod reader;
mod repair;

use std::time::{SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, ErrorKind, Message, Position, PreflightFinding, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceBatch, SourceConnector, SourceContext, SourceReport,
};

use super::client::MongodbConnection;
use reader::{MongodbCollectionReader, MongodbFetchFuture, MongodbFetchResult};

pub use config::{MongodbImages, MongodbSnapshot, MongodbSourceConfig};
pub use position::MongodbPosition;

/// Reads the documents of a collection and their changes.
pub struct MongodbSource {
    /// `None` while a fetch is in progress, and permanently after a failure.
    reader: Option<MongodbCollectionReader>,
    in_flight: Option<MongodbFetchFuture>,
    ready: PositionedMessages<MongodbPosition>,
    /// A position without messages, which must be stored before anything else is emitted.
    pending_position: Option<MongodbPosition>,
    generation: u64,
    position_every_message: bool,
    report: SourceReport,
}

impl MongodbSource {
    /// Waits for the next batch from the server.
    ///
    /// # Cancel safety
    /// The in-flight fetch is stored in `self` and resumed by the next call.
    async fn fetch(&mut self) -> Result<(), ConnectorError> {
        if self.in_flight.is_none() {
            let reader = self.reader.take().ok_or_else(|| {
                let message = "the connection failed earlier; the source must be reopened";
                ConnectorError::new(ErrorKind::Unavailable, message)
            })?;
            self.in_flight = Some(Box::pin(reader.fetch()));
        }
        let Some(in_flight) = &mut self.in_flight else {
            return Ok(());
        };
        let response = in_flight.await;
        self.in_flight = None;
        let (reader, fetched) = response?;
        self.apply_fetched(reader, fetched);
        Ok(())
    }

    fn apply_fetched(&mut self, reader: MongodbCollectionReader, fetched: MongodbFetchResult) {
        self.report.phase = reader.phase().into();
        self.report.snapshot.clone_from(&reader.progress);
        self.report.warning.clone_from(&reader.warning);
        self.reader = Some(reader);
        self.ready.append(fetched.messages);
        self.pending_position = fetched.bare_position;
    }

    fn encode_position(
        &self,
        typed_position: &MongodbPosition,
    ) -> Result<Position, ConnectorError> {
        Position::try_encode(self.generation, typed_position).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                .with_source(error)
        })
    }
}

#[async_trait]
impl Source for MongodbSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        loop {
            if let Some(typed_position) = self.pending_position.take() {
                let position = self.encode_position(&typed_position)?;
                let messages = Vec::new();
                return Ok(ReadOutcome::Batch(SourceBatch { messages, position }));
            }
            let (mut messages, positions) = self.ready.take(limit);
            if let Some(last) = positions.back() {
                let position = self.encode_position(last)?;
                if self.position_every_message {
                    for (message, typed_position) in messages.iter_mut().zip(&positions) {
                        message.position = Some(self.encode_position(typed_position)?);
                    }
                } else if let Some(message) = messages.last_mut() {
                    message.position = Some(position.clone());
                }
                return Ok(ReadOutcome::Batch(SourceBatch { messages, position }));
            }
            self.fetch().await?;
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
        (self.in_flight, self.reader) = (None, None);
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.report.clone()
    }
}

#[async_trait]
impl SourceConnector for MongodbSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mongodb",
        title: "MongoDB",
        summary: "Takes a snapshot of a MongoDB collection, then follows its change stream; not verified \
         against MongoDB itself.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("a scripted mock, not a real MongoDB");
    type Config = MongodbSourceConfig;
    type At = MongodbPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let stored = position.map(|position| position.decode::<MongodbPosition>());
        let stored = stored.transpose()?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now_ms = now.unwrap_or_default().as_millis() as i64;
        let (reader, fetched) = MongodbCollectionReader::open(config, stored, now_ms).await?;
        let mut source = Self {
            reader: None,
            in_flight: None,
            ready: PositionedMessages::default(),
            pending_position: None,
            generation: cx.generation,
            position_every_message: true,
            report: SourceReport::default(),
        };
        source.apply_fetched(reader, fetched);
        Ok(source)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        MongodbConnection::open(&config.server.connect_options()?)
            .await
            .map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::run(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        let mut connection = MongodbConnection::open(&config.server.connect_options()?).await?;
        connection.collections().await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        count: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        check::sample(config, &dataset.name, count).await
    }
}
