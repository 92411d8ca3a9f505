//! The source `nats`: a stream, from our own position on.

mod config;
mod message;
mod reader;
mod recovery;

use async_nats::jetstream::{
    Context,
    stream::{Info, Stream},
};
use async_trait::async_trait;
use hermod_sdk::{
    Confirms, ConnectorError, Dataset, Finding, Locality, Message, Position, Read, ReadLimit,
    Repeats, Source, SourceConnector, SourceContext, SourceReport, Spec, Stability, Text,
};

use super::{advice, consumer, failure, link::Link, place::NatsPlace};
use reader::Reader;

pub use config::{NatsConfig, NatsLoss, NatsStart};

pub(super) use message::message;

/// Reads a stream of JetStream.
pub struct NatsStream(Reader);

/// Connects, and finds the stream that is to be read.
pub(super) async fn find(
    config: &NatsConfig,
) -> Result<(Link, Context, Stream<Info>), ConnectorError> {
    let link = Link::open(&config.access).await?;
    let context = link.jetstream(&config.access, config.domain.as_deref());
    let stream = link.run(stream(config, &context)).await?;
    Ok((link, context, stream))
}

async fn stream(config: &NatsConfig, context: &Context) -> Result<Stream<Info>, ConnectorError> {
    let found = context.get_stream(&config.stream).await;
    found.map_err(|error| failure::of_stream(&config.stream, &error))
}

#[async_trait]
impl Source for NatsStream {
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        self.0.read(limit).await.map(Read::Batch)
    }

    fn mark_each(&mut self, each: bool) {
        self.0.marks_each = each;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        let place: NatsPlace = position.decode()?;
        self.0.acknowledge(place.sequence).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl SourceConnector for NatsStream {
    const SPEC: Spec = Spec {
        kind: "nats",
        title: "NATS JetStream",
        summary: "Reads a stream of NATS, without gap from where it stopped.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Durable,
        repeats: Repeats::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("nats-server 2.15 and 2.9");
    type Config = NatsConfig;
    type At = NatsPlace;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let place = position.map(|position| position.decode::<NatsPlace>());
        let place = place.transpose()?;
        let (link, _, stream) = find(&config).await?;
        let name = config.consumer(&cx);
        let reader = Reader::open(link, stream, &config, name, place, cx.generation).await?;
        Ok(Self(reader))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        find(config).await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        let (_link, _, stream) = find(config).await?;
        Ok(advice::of_source(config, stream.cached_info()))
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        advice::streams(&config.access, config.domain.as_deref()).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        let mut config = config.clone();
        config.stream = dataset.name.to_string();
        let (link, _, stream) = find(&config).await?;
        link.run(message::sample(&stream, messages)).await
    }

    fn traces(config: &Self::Config, cx: &SourceContext) -> Option<Text> {
        Some(format!("consumer `{}`", config.consumer(cx)).into())
    }

    async fn remove(config: &Self::Config, cx: &SourceContext) -> Result<(), ConnectorError> {
        let link = Link::open(&config.access).await?;
        let context = link.jetstream(&config.access, config.domain.as_deref());
        let removing = consumer::forget(&context, &config.stream, config.consumer(cx));
        link.run(removing).await
    }
}
