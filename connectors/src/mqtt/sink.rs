//! The sink `mqtt`: messages to topics, each confirmed.

mod config;
mod delivery;
mod unfinished;

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BatchSize, Confirms, ConnectorError, Dataset, Finding, Locality, Repeats, Sink,
    SinkConnector, SinkContext, Spec, Stability, Written,
};
use tokio::time::timeout;

use super::{
    advice,
    link::{Client, Link},
    packet::MqttVersion,
};
use delivery::{Delivery, Desk};
use unfinished::Unfinished;

pub use config::MqttSinkConfig;

/// How long the server keeps what it knows of unfinished messages, in seconds.
const SESSION_S: u32 = 24 * 3600;

/// How long a broker may take to answer the MQTT 5 connection that asks for its in-flight limit.
const LIMIT_QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends messages to topics.
///
/// # Durability
/// It confirms `accepted`: the server has the message, and whether it survives its crash is up to the server.
pub struct MqttTopics {
    desk: Desk,
    client: String,
    link: Option<Link>,
}

impl MqttTopics {
    /// Connects. With QoS 2 the server keeps which messages it has begun.
    async fn connect(&mut self) -> Result<Link, ConnectorError> {
        let config = &self.desk.config;
        let client = Client {
            id: &self.client,
            session_s: (config.qos == 2).then_some(SESSION_S),
            receive_max: 1,
        };
        let link = Link::open(&config.access, client).await?;
        if !link.grants.is_known {
            self.desk.unfinished.clear();
        }
        Ok(link)
    }

    /// Returns how many QoS 2 messages the broker accepts in flight from an MQTT 3.1.1 client.
    ///
    /// I3: 3.1.1 can neither announce that limit nor reject a message, and Mosquitto acknowledges and drops whatever exceeds
    /// `max_inflight_messages`. The same limit is announced as Receive Maximum to MQTT 5 clients, so the sink asks that way. One
    /// message at a time is the only safe window for a broker that does not say.
    async fn in_flight_limit(&self) -> u16 {
        let mut access = self.desk.config.access.clone();
        access.version = MqttVersion::V5;
        let client = Client {
            id: &self.client,
            session_s: None,
            receive_max: 1,
        };
        let Ok(Ok(mut link)) = timeout(LIMIT_QUERY_TIMEOUT, Link::open(&access, client)).await
        else {
            tracing::info!(
                "the broker does not announce an in-flight limit over MQTT 5; sending QoS 2 messages one at a time"
            );
            return 1;
        };
        link.close().await;
        link.grants.receive_max
    }

    /// Has the server forget what an earlier opening has begun: the same ids stand for other messages.
    async fn forget(&self) -> Result<(), ConnectorError> {
        let client = Client {
            id: &self.client,
            session_s: None,
            receive_max: 1,
        };
        let access = &self.desk.config.access;
        Link::open(access, client).await?.close().await;
        Ok(())
    }
}

#[async_trait]
impl Sink for MqttTopics {
    async fn write(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        // A connection whose write was given up is given up with it.
        let mut link = match self.link.take() {
            Some(link) => link,
            None => self.connect().await?,
        };
        let mut delivery = Delivery::new(&mut self.desk, batch);
        let sent = delivery.send(&mut link).await;
        match sent {
            Ok(()) => {
                // The next attempt reconnects, and so reads the credentials again.
                if delivery.is_unauthorized() {
                    link.close().await;
                } else {
                    self.link = Some(link);
                }
                Ok(delivery.written(None))
            }
            Err(error) if delivery.has_outcome() => Ok(delivery.written(Some(&error))),
            Err(error) => Err(error),
        }
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Every message of a write is confirmed when it returns.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        if let Some(mut link) = self.link.take() {
            link.close().await;
            if self.desk.config.qos == 2 && self.desk.unfinished.is_empty() {
                self.forget().await?;
            }
        }
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for MqttTopics {
    const SPEC: Spec = Spec {
        kind: "mqtt",
        title: "MQTT",
        summary: "Sends messages to topics of MQTT 3.1.1 or 5, each confirmed by the server.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Accepted,
        repeats: Repeats::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("Mosquitto 2.0");
    type Config = MqttSinkConfig;
    const BATCH: Option<BatchSize> = Some(BatchSize::new(4096, 8 << 20));

    async fn open(config: Self::Config, cx: SinkContext) -> Result<Self, ConnectorError> {
        let client = config.client_id(&cx);
        let mut sink = Self {
            desk: Desk {
                route: config.route()?,
                window: config.max_in_flight,
                config,
                unfinished: Unfinished::default(),
                last_id: 0,
                is_unheard: false,
            },
            client,
            link: None,
        };
        if sink.desk.config.qos == 2 {
            sink.forget().await?;
            if sink.desk.config.access.version == MqttVersion::V3 && sink.desk.window > 1 {
                sink.desk.window = sink.desk.window.min(sink.in_flight_limit().await);
            }
        }
        sink.link = Some(sink.connect().await?);
        Ok(sink)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        advice::probe(&config.access).await
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        advice::of_sink(config, &config.route()?).await
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        advice::topics(&config.access).await
    }
}
