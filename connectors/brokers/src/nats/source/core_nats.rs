//! The `nats_core` source, which receives messages published while it is subscribed.

use std::time::{SystemTime, UNIX_EPOCH};

use async_nats::{Message as NatsMessage, Subscriber};
use async_trait::async_trait;
use futures_util::{FutureExt as _, StreamExt as _};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, DeliveryGuarantee, ErrorKind, FindingSeverity, Message, Position,
    PreflightFinding, ReadLimit, ReadOutcome, ResumeMode, SinkDurability, Source, SourceBatch,
    SourceCapabilities, SourceConnector, SourceContext, SourceReport, TypedPosition,
    internal::InputLocator,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::nats::{
    client::NatsConnection, config::NatsConnectionConfig, feedback::NatsSubjectPattern, source,
    subject::is_filter,
};

/// Configuration for the `nats_core` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct NatsCoreConfig {
    /// Server addresses and credentials.
    #[serde(flatten)]
    pub access: NatsConnectionConfig,
    /// The subject to subscribe to, such as `prices.eur`, `prices.*` or `prices.>`. Delivery is
    /// not durable: messages published while the workflow is stopped or disconnected are lost. Use
    /// the `nats` source to read from a stream.
    #[schemars(example = "prices.>")]
    pub subject: String,
    /// The queue group to join. Each message is delivered to one member of the group.
    #[serde(default)]
    pub queue: Option<String>,
}

impl NatsCoreConfig {
    /// Creates a default configuration for a URL and subject.
    pub fn new(url: impl Into<String>, subject: impl Into<String>) -> Self {
        Self {
            access: NatsConnectionConfig::new(url),
            subject: subject.into(),
            queue: None,
        }
    }
}

impl ConnectorConfig for NatsCoreConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access.check(problems);
        if !is_filter(&self.subject) {
            let message = "is not a valid subject filter. Use a form such as `prices.eur`, `prices.*` or `prices.>`";
            problems.add("/subject", message);
        }
        let queue = self.queue.as_deref();
        if queue.is_some_and(|name| name.is_empty() || name.contains(char::is_whitespace)) {
            problems.add("/queue", "must not be empty or contain whitespace");
        }
    }

    fn example() -> Value {
        json!({"url": "nats://nats.example.com:4222", "subject": "prices.>"})
    }
}

/// The number of messages received since the source subscribed. It only orders messages and cannot
/// be used to read them again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NatsCoreSequence {
    /// When the source subscribed, in milliseconds since the Unix epoch.
    pub since_ms: i64,
    /// Sequence number of the message within that subscription.
    pub number: u64,
}

impl TypedPosition for NatsCoreSequence {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self >= other
    }
}

/// Subscribes to a Core NATS subject.
pub struct NatsCoreSource {
    connection: NatsConnection,
    subscriber: Subscriber,
    generation: u64,
    position: NatsCoreSequence,
    /// Prefix that makes message IDs unique to this subscription.
    id_prefix: String,
    pending: Option<Message>,
}

impl NatsCoreSource {
    fn convert(&mut self, received: &NatsMessage) -> Result<Message, ConnectorError> {
        self.position.number += 1;
        let id = format!("{}-{}", self.id_prefix, self.position.number);
        let payload = received.payload.clone();
        let message = source::message(id, &received.subject, payload, received.headers.as_ref());
        let position = Position::try_encode(self.generation, &self.position);
        let position = position.map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot encode the source position")
                .with_source(error)
        })?;
        Ok(message.with_position(position))
    }

    /// # Cancel safety
    /// There is no await point after a message is received.
    async fn next_message(&mut self) -> Result<Message, ConnectorError> {
        let received = tokio::select! {
            biased;
            received = self.subscriber.next() => received,
            error = self.connection.wait_for_fault() => return Err(error),
        };
        let closed_error =
            || ConnectorError::new(ErrorKind::Unavailable, "the subscription was closed");
        self.convert(&received.ok_or_else(closed_error)?)
    }
}

#[async_trait]
impl Source for NatsCoreSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let first = match self.pending.take() {
            Some(pending) => pending,
            None => self.next_message().await?,
        };
        let mut bytes = first.size();
        let mut messages = vec![first];
        while messages.len() < limit.messages {
            let Some(Some(received)) = self.subscriber.next().now_or_never() else {
                break;
            };
            let next = self.convert(&received)?;
            bytes += next.size();
            if bytes > limit.bytes {
                self.pending = Some(next);
                break;
            }
            messages.push(next);
        }
        let position = messages.last().and_then(|last| last.position.clone());
        let no_position = || ConnectorError::new(ErrorKind::Internal, "a message has no position");
        Ok(ReadOutcome::Batch(SourceBatch {
            position: position.ok_or_else(no_position)?,
            messages,
        }))
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        // Core NATS has no acknowledgments.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.phase = "listening".into();
        let dropped = self.connection.dropped();
        if dropped > 0 {
            let text = "messages were dropped because they arrived faster than the workflow could ingest them";
            report.warning = Some(format!("{dropped} {text}"));
        }
        report
    }
}

#[async_trait]
impl SourceConnector for NatsCoreSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "nats_core",
        title: "Core NATS (not durable)",
        summary: "Subscribes to a NATS subject. Not durable: messages published while the source is not \
         subscribed are lost.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    const VERIFIED: Option<&'static str> = Some("nats-server 2.15 and 2.9");
    type Config = NatsCoreConfig;
    type At = NatsCoreSequence;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let previous_since_ms = position.map(|position| position.decode::<NatsCoreSequence>());
        let previous_since_ms = previous_since_ms
            .transpose()?
            .map_or(0, |sequence| sequence.since_ms);
        let connection = NatsConnection::open(&config.access).await?;
        let subject = config.subject.clone();
        let subscribe = async {
            let subscribed = match config.queue.clone() {
                Some(queue) => connection.client.queue_subscribe(subject, queue).await,
                None => connection.client.subscribe(subject).await,
            };
            subscribed.map_err(|error| {
                let message = format!("cannot subscribe to `{}`", config.subject);
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            })
        };
        let subscriber = connection.run(subscribe).await?;
        // After this round trip, the subscription is active on the server.
        connection.round_trip().await?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let now = now.map_or(0, |now| now.as_millis() as i64);
        let inbox = connection.client.new_inbox();
        Ok(Self {
            subscriber,
            generation: cx.generation,
            position: NatsCoreSequence {
                // The clock may have been set back.
                since_ms: now.max(previous_since_ms + 1),
                number: 0,
            },
            id_prefix: inbox.rsplit('.').next().unwrap_or_default().to_owned(),
            pending: None,
            connection,
        })
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        Some(InputLocator::new(
            "nats",
            config.clone(),
            |config: NatsCoreConfig| async move {
                let connection = NatsConnection::open(&config.access).await?;
                let pattern = NatsSubjectPattern {
                    filter: config.subject,
                    stream_subjects: None,
                };
                pattern.on(&connection, &config.access)
            },
        ))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        NatsConnection::open(&config.access)
            .await?
            .round_trip()
            .await
    }

    fn terms(_config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).resumes(ResumeMode::Never)
    }

    async fn check(_config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let text = "messages published while the workflow is not subscribed are lost";
        let hint = "bind a stream to the subject and read it with the `nats` source";
        Ok(vec![
            PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint),
        ])
    }
}
