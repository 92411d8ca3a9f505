//! The source `mongodb`: the documents of a collection, and their changes.

mod check;
mod config;
mod event;
mod place;
mod reader;
mod repair;

use std::time::{SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use hermod_sdk::{
    Confirms, ConnectorError, Dataset, ErrorKind, Finding, Locality, Message, Position, Read,
    ReadLimit, Repeats, Source, SourceBatch, SourceConnector, SourceContext, SourceReport, Spec,
    Stability,
};

use super::link::Link;
use crate::connection::steps::Steps;
use reader::{Fetched, Fetching, Reader};

pub use config::{MongodbImages, MongodbSnapshot, MongodbSourceConfig};
pub use place::MongodbPlace;

/// Reads the documents of a collection, and their changes.
pub struct MongodbChanges {
    /// It is away while it asks, and for good once it has failed.
    reader: Option<Reader>,
    fetching: Option<Fetching>,
    ready: Steps<MongodbPlace>,
    /// A place that is to be stored before anything comes.
    alone: Option<MongodbPlace>,
    generation: u64,
    marks_each: bool,
    report: SourceReport,
}

impl MongodbChanges {
    /// Waits for what the server has next.
    ///
    /// # Cancel safety
    /// What is on its way stays here.
    async fn fetch(&mut self) -> Result<(), ConnectorError> {
        if self.fetching.is_none() {
            let reader = self.reader.take().ok_or_else(|| {
                let message = "the connection has failed before; the source has to be opened anew";
                ConnectorError::new(ErrorKind::Unavailable, message)
            })?;
            self.fetching = Some(Box::pin(reader.fetch()));
        }
        let Some(fetching) = &mut self.fetching else {
            return Ok(());
        };
        let answer = fetching.await;
        self.fetching = None;
        let (reader, fetched) = answer?;
        self.take(reader, fetched);
        Ok(())
    }

    fn take(&mut self, reader: Reader, fetched: Fetched) {
        self.report.phase = reader.phase().into();
        self.report.snapshot.clone_from(&reader.progress);
        self.report.warning.clone_from(&reader.warning);
        self.reader = Some(reader);
        self.ready.append(fetched.steps);
        self.alone = fetched.alone;
    }

    fn position(&self, place: &MongodbPlace) -> Result<Position, ConnectorError> {
        Position::try_encode(self.generation, place).map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "a position cannot be written")
                .with_source(error)
        })
    }
}

#[async_trait]
impl Source for MongodbChanges {
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        loop {
            if let Some(place) = self.alone.take() {
                let position = self.position(&place)?;
                let messages = Vec::new();
                return Ok(Read::Batch(SourceBatch { messages, position }));
            }
            let (mut messages, places) = self.ready.take(limit);
            if let Some(last) = places.back() {
                let position = self.position(last)?;
                if self.marks_each {
                    for (message, place) in messages.iter_mut().zip(&places) {
                        message.position = Some(self.position(place)?);
                    }
                } else if let Some(message) = messages.last_mut() {
                    message.position = Some(position.clone());
                }
                return Ok(Read::Batch(SourceBatch { messages, position }));
            }
            self.fetch().await?;
        }
    }

    fn mark_each(&mut self, each: bool) {
        self.marks_each = each;
    }

    async fn acknowledge(&mut self, _: &Position) -> Result<(), ConnectorError> {
        // The server keeps nothing for us.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        (self.fetching, self.reader) = (None, None);
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.report.clone()
    }
}

#[async_trait]
impl SourceConnector for MongodbChanges {
    const SPEC: Spec = Spec {
        kind: "mongodb",
        title: "MongoDB",
        summary: "Copies the documents of a collection of MongoDB, then follows their changes; not verified against MongoDB itself.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Durable,
        repeats: Repeats::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("a script in place of a MongoDB");
    type Config = MongodbSourceConfig;
    type At = MongodbPlace;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let place = position.map(|position| position.decode::<MongodbPlace>());
        let place = place.transpose()?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now_ms = now.unwrap_or_default().as_millis() as i64;
        let (reader, fetched) = Reader::open(config, place, now_ms).await?;
        let mut source = Self {
            reader: None,
            fetching: None,
            ready: Steps::default(),
            alone: None,
            generation: cx.generation,
            marks_each: true,
            report: SourceReport::default(),
        };
        source.take(reader, fetched);
        Ok(source)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        Link::open(&config.server.way()?).await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        check::of(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        let mut link = Link::open(&config.server.way()?).await?;
        link.collections().await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        check::sample(config, &dataset.name, messages).await
    }
}
