//! The `mqtt` source, which acknowledges each message once it is stored.

mod check;
mod config;
mod position;
mod reader;

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, Dataset,
    DeliveryGuarantee, Message, Position, PreflightFinding, ReadLimit, ReadOutcome, ResumeMode,
    SinkDurability, Source, SourceCapabilities, SourceConnector, SourceContext, SourceReport, Text,
    internal::InputLocator,
};

use super::{
    client::{MqttClientOptions, MqttConnection},
    feedback, preflight,
};
use reader::MqttSourceReader;

pub use config::MqttSourceConfig;
pub use position::MqttPosition;

pub(crate) use super::config::{MAX_CLIENT_ID_BYTES, default_qos};

/// Subscribes to MQTT topics.
pub struct MqttSource(MqttSourceReader);

#[async_trait]
impl Source for MqttSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.0.read(limit).await.map(ReadOutcome::Batch)
    }

    fn mark_each(&mut self, enabled: bool) {
        self.0.position_per_message = enabled;
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.0.acknowledge(&position.decode()?).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl SourceConnector for MqttSource {
    // The broker discards acknowledged messages, so nothing can be reread. Acknowledgments
    // therefore wait for the log, not for the sinks.
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mqtt",
        title: "MQTT",
        summary: "Subscribes to MQTT 3.1.1 or 5 topics using a persistent session.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Mosquitto 2.0");
    type Config = MqttSourceConfig;
    type At = MqttPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let stored = position.map(|position| position.decode()).transpose()?;
        let client_id = config.client_id(&cx);
        let reader = MqttSourceReader::open(config, client_id, stored, cx.generation).await?;
        Ok(Self(reader))
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        Some(feedback::input(&config.access, &config.topics))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        preflight::probe(&config.access).await
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        let resume_mode = if config.has_persistent_session() {
            ResumeMode::Redelivers
        } else {
            ResumeMode::Never
        };
        SourceCapabilities::of(&Self::SPEC).resumes(resume_mode)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check_source(config).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::topics(&config.access).await
    }

    async fn sample(
        config: &Self::Config,
        dataset: &Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        preflight::sample(&config.access, &dataset.name, messages).await
    }

    fn traces(config: &Self::Config, cx: &SourceContext) -> Option<Text> {
        let session = || format!("session `{}`", config.client_id(cx));
        config.has_persistent_session().then(|| session().into())
    }

    async fn remove(config: &Self::Config, cx: &SourceContext) -> Result<(), ConnectorError> {
        // Connecting with a clean session deletes the persistent one.
        let id = config.client_id(cx);
        let options = MqttClientOptions {
            session_expiry_s: None,
            ..config.client_options(&id)
        };
        MqttConnection::open(&config.access, options)
            .await?
            .close()
            .await;
        Ok(())
    }
}
