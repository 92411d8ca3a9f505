//! The `nats` source, which reads a stream from Hermod's stored position.

mod check;
mod config;
mod consumer;
pub(crate) mod core_nats;
mod message;
mod reader;
mod recovery;

use async_nats::jetstream::{
    Context,
    stream::{Info, Stream},
};
use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, GapRemedy, Message, Position, PreflightFinding, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceCapabilities, SourceConnector, SourceContext, SourceReport, Text,
    internal::InputLocator,
};

use super::{
    client::NatsConnection, error, feedback::NatsSubjectPattern, position::NatsStreamPosition,
    preflight,
};
use reader::JetStreamReader;

pub use config::{NatsConfig, NatsLossPolicy, NatsStart};

pub(crate) use message::message;

/// Reads a JetStream stream.
pub struct NatsJetStreamSource(JetStreamReader);

impl NatsJetStreamSource {
    /// `on_loss` applies to a gap at the start.
    async fn start(
        config: &NatsConfig,
        position: Option<Position>,
        cx: &SourceContext,
        on_loss: NatsLossPolicy,
    ) -> Result<Self, ConnectorError> {
        let start = position
            .map(|position| position.decode::<NatsStreamPosition>())
            .transpose()?;
        let (connection, _, stream) = open_stream(config).await?;
        let reader = JetStreamReader::open(connection, stream, config, cx, start, on_loss).await?;
        Ok(Self(reader))
    }
}

/// Connects and looks up the configured stream.
pub(crate) async fn open_stream(
    config: &NatsConfig,
) -> Result<(NatsConnection, Context, Stream<Info>), ConnectorError> {
    let connection = NatsConnection::open(&config.access).await?;
    let context = connection.jetstream(&config.access, config.domain.as_deref());
    let stream = connection.run(get_stream(config, &context)).await?;
    Ok((connection, context, stream))
}

async fn get_stream(
    config: &NatsConfig,
    context: &Context,
) -> Result<Stream<Info>, ConnectorError> {
    let result = context.get_stream(&config.stream).await;
    result.map_err(|error| error::stream_error(&config.stream, &error))
}

#[async_trait]
impl Source for NatsJetStreamSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.0.read(limit).await.map(ReadOutcome::Batch)
    }

    fn mark_each(&mut self, enabled: bool) {
        self.0.position_per_message = enabled;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        let decoded: NatsStreamPosition = position.decode()?;
        self.0.acknowledge(decoded.sequence).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl SourceConnector for NatsJetStreamSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "nats",
        title: "NATS JetStream",
        summary: "Reads a NATS JetStream stream and resumes where it stopped, without gaps.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("nats-server 2.15 and 2.9");
    type Config = NatsConfig;
    type At = NatsStreamPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        Self::start(&config, position, &cx, config.on_loss).await
    }

    async fn open_after_gap(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
        _: GapRemedy,
    ) -> Result<Self, ConnectorError> {
        let mut source = Self::start(&config, position, &cx, NatsLossPolicy::Continue).await?;
        source.0.pass_gap().await?;
        Ok(source)
    }

    fn terms(_: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).with_gap_remedies(&[GapRemedy::Accept])
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        Some(InputLocator::new(
            "nats",
            config.clone(),
            |config: NatsConfig| async move {
                let (connection, _, stream) = open_stream(&config).await?;
                let pattern = NatsSubjectPattern {
                    filter: config.subject.unwrap_or_else(|| ">".to_owned()),
                    stream_subjects: Some(stream.cached_info().config.subjects.clone()),
                };
                pattern.on(&connection, &config.access)
            },
        ))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        open_stream(config).await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let (_connection, _, stream) = open_stream(config).await?;
        Ok(check::check_source(config, stream.cached_info()))
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::discover_streams(&config.access, config.domain.as_deref()).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        let mut config = config.clone();
        config.stream = dataset.name.to_string();
        let (connection, _, stream) = open_stream(&config).await?;
        connection.run(message::sample(&stream, messages)).await
    }

    fn traces(config: &Self::Config, cx: &SourceContext) -> Option<Text> {
        Some(format!("consumer `{}`", config.consumer_name(cx)).into())
    }

    async fn remove(config: &Self::Config, cx: &SourceContext) -> Result<(), ConnectorError> {
        let connection = NatsConnection::open(&config.access).await?;
        let context = connection.jetstream(&config.access, config.domain.as_deref());
        let removal = consumer::remove_all(&context, &config.stream, config.consumer_name(cx));
        connection.run(removal).await
    }
}
