//! The `mqtt` sink, which publishes messages and waits for their acknowledgments.

mod check;
mod config;
mod delivery;
mod in_flight;

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    Dataset, DeliveryGuarantee, PreflightFinding, Sink, SinkConnector, SinkContext, SinkDurability,
    SinkWriteResult,
    internal::{OutputLocator, OutputRole},
};
use tokio::time::timeout;

use super::{
    client::{MqttClientOptions, MqttConnection},
    feedback,
    packet::MqttVersion,
    preflight,
};
use delivery::{MqttBatchDelivery, MqttSinkState};
use in_flight::Qos2Exchanges;

pub use config::MqttSinkConfig;

/// How long the broker keeps the state of incomplete QoS 2 exchanges, in seconds.
const SESSION_EXPIRY_S: u32 = 24 * 3600;

/// Timeout for the MQTT 5 connection that queries the broker's in-flight limit.
const LIMIT_QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Publishes messages to MQTT topics.
///
/// # Durability
/// Confirms `accepted`: the broker has the message. Whether it survives a broker crash depends on
/// the broker.
pub struct MqttSink {
    state: MqttSinkState,
    client_id: String,
    connection: Option<MqttConnection>,
}

impl MqttSink {
    /// Connects to the broker. QoS 2 uses a persistent session, so that the broker remembers
    /// incomplete exchanges.
    async fn connect(&mut self) -> Result<MqttConnection, ConnectorError> {
        let config = &self.state.config;
        let options = MqttClientOptions {
            id: &self.client_id,
            session_expiry_s: (config.qos == 2).then_some(SESSION_EXPIRY_S),
            receive_max: 1,
        };
        let connection = MqttConnection::open(&config.access, options).await?;
        if !connection.capabilities.session_present {
            self.state.qos2_exchanges.clear();
        }
        Ok(connection)
    }

    /// Returns how many QoS 2 messages the broker accepts in flight from an MQTT 3.1.1 client.
    ///
    /// I3: 3.1.1 can neither announce that limit nor reject a message, and Mosquitto acknowledges
    /// and drops anything beyond `max_inflight_messages`. It announces the same limit to MQTT 5
    /// clients as Receive Maximum, so the sink queries it that way. If the broker does not announce
    /// it, the only safe window is one message.
    async fn in_flight_limit(&self) -> u16 {
        let mut access = self.state.config.access.clone();
        access.version = MqttVersion::V5;
        let options = MqttClientOptions {
            id: &self.client_id,
            session_expiry_s: None,
            receive_max: 1,
        };
        let Ok(Ok(mut connection)) =
            timeout(LIMIT_QUERY_TIMEOUT, MqttConnection::open(&access, options)).await
        else {
            tracing::info!(
                "the broker does not announce an in-flight limit over MQTT 5; sending QoS 2 messages one at a time"
            );
            return 1;
        };
        connection.close().await;
        connection.capabilities.receive_max
    }

    /// Clears the session left by an earlier run, whose packet identifiers referred to other
    /// messages.
    async fn clear_session(&self) -> Result<(), ConnectorError> {
        let options = MqttClientOptions {
            id: &self.client_id,
            session_expiry_s: None,
            receive_max: 1,
        };
        let access = &self.state.config.access;
        MqttConnection::open(access, options).await?.close().await;
        Ok(())
    }
}

#[async_trait]
impl Sink for MqttSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        // Take the connection, so that canceling the write drops it too.
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        let mut delivery = MqttBatchDelivery::new(&mut self.state, batch);
        let result = delivery.send(&mut connection).await;
        match result {
            Ok(()) => {
                // The next attempt reconnects, which also rereads the credentials.
                if delivery.is_unauthorized() {
                    connection.close().await;
                } else {
                    self.connection = Some(connection);
                }
                Ok(delivery.into_write_result(None))
            }
            Err(error) if delivery.has_outcome() => Ok(delivery.into_write_result(Some(&error))),
            Err(error) => Err(error),
        }
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: every message is acknowledged before `write` returns.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        if let Some(mut connection) = self.connection.take() {
            connection.close().await;
            if self.state.config.qos == 2 && self.state.qos2_exchanges.is_empty() {
                self.clear_session().await?;
            }
        }
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for MqttSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "mqtt",
        title: "MQTT",
        summary: "Publishes messages to MQTT 3.1.1 or 5 topics and waits for the broker to acknowledge each one.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Mosquitto 2.0");
    type Config = MqttSinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(4096, 8 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let client_id = config.client_id(&cx);
        let mut sink = Self {
            state: MqttSinkState {
                topic_template: config.topic_template()?,
                window: config.max_in_flight,
                config,
                qos2_exchanges: Qos2Exchanges::default(),
                last_packet_id: 0,
                warned_no_subscribers: false,
            },
            client_id,
            connection: None,
        };
        if sink.state.config.qos == 2 {
            sink.clear_session().await?;
            if sink.state.config.access.version == MqttVersion::V3 && sink.state.window > 1 {
                sink.state.window = sink.state.window.min(sink.in_flight_limit().await);
            }
        }
        sink.connection = Some(sink.connect().await?);
        Ok(sink)
    }

    fn output(config: &Self::Config, _workflow: &str, role: OutputRole) -> Option<OutputLocator> {
        Some(feedback::output(&config.access, &config.topic, role))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        preflight::probe(&config.access).await
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        check::check_sink(config, &config.topic_template()?).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        preflight::topics(&config.access).await
    }
}
