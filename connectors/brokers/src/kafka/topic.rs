//! Topic constraints, used to detect an invalid record before it aborts a transaction.

use std::time::Duration;

use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind};
use krafka::{
    Kafka, KrafkaError,
    admin::{
        ConfigEntry, ConfigResource, CreateTopicsOptions, DescribeClusterOptions,
        DescribeConfigsOptions, DescribeTopicsOptions, NewTopic, TopicDescription,
    },
    error::ErrorCode,
};
use tokio::time::{Instant, sleep};

use super::{error::connector_error, record::OutgoingKafkaRecord};

/// How long a new topic may take to appear on the brokers, and the delay between checks.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(10);
const PROPAGATION_DELAY: Duration = Duration::from_millis(50);

/// The topic settings that can cause a record to be rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KafkaTopicLimits {
    /// Maximum size of a record batch.
    pub(crate) max_bytes: usize,
    /// Whether the topic keeps only the last record for each key.
    pub(crate) is_compacted: bool,
    /// How far a record's timestamp may be behind and ahead of the broker's clock, in milliseconds.
    /// `None` if the broker assigns timestamps.
    pub(crate) timestamp_tolerance: Option<(i64, i64)>,
}

impl Default for KafkaTopicLimits {
    /// Kafka's default settings.
    fn default() -> Self {
        Self {
            max_bytes: 1_048_588,
            is_compacted: false,
            timestamp_tolerance: Some((i64::MAX, 3_600_000)),
        }
    }
}

impl KafkaTopicLimits {
    /// Fetches the settings from the cluster. Falls back to Kafka's defaults if Hermod is not
    /// authorized to read them.
    pub(crate) fn fetch<'a>(
        kafka: &'a Kafka,
        topic: &'a str,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let admin = kafka.admin();
            let resource = ConfigResource::topic(topic);
            let options = DescribeConfigsOptions::default();
            let described = admin.describe_configs([resource], options).await;
            let entries = described
                .map(|mut results| results.drain().next().map(|(_, entries)| entries))
                .map_err(|error| connector_error(&error))?;
            match entries {
                Some(Ok(entries)) => Ok(Self::from_config(&entries)),
                None
                | Some(Err(KrafkaError::Broker {
                    code: ErrorCode::TopicAuthorizationFailed,
                    ..
                })) => Ok(Self::default()),
                Some(Err(error)) => Err(connector_error(&error)),
            }
        })
    }

    fn from_config(entries: &[ConfigEntry]) -> Self {
        let value = |name: &str| {
            let entry = entries.iter().find(|entry| entry.name == name)?;
            entry.value.as_deref()
        };
        let number = |name: &str| value(name).and_then(|text| text.parse::<i64>().ok());
        let defaults = Self::default();
        let uses_append_time = value("message.timestamp.type") == Some("LogAppendTime");
        Self {
            max_bytes: number("max.message.bytes")
                .map_or(defaults.max_bytes, |bytes| bytes as usize),
            is_compacted: value("cleanup.policy").is_some_and(|text| text.contains("compact")),
            timestamp_tolerance: (!uses_append_time).then(|| {
                (
                    number("message.timestamp.before.max.ms").unwrap_or(i64::MAX),
                    number("message.timestamp.after.max.ms").unwrap_or(3_600_000),
                )
            }),
        }
    }

    /// Returns why the topic would reject a record at the given time (in milliseconds since the
    /// Unix epoch), if it would.
    pub(crate) fn rejection_reason(
        &self,
        record: &OutgoingKafkaRecord,
        now_ms: i64,
    ) -> Option<String> {
        let size = record.size();
        // Check the uncompressed size, as the Java client does.
        if size > self.max_bytes {
            let limit = self.max_bytes;
            return Some(format!(
                "the record is {size} bytes, but the topic's `max.message.bytes` is {limit}"
            ));
        }
        if self.is_compacted && record.key.is_none() {
            return Some("the topic is compacted, but the message has no key".to_owned());
        }
        let (timestamp, (max_behind, max_ahead)) = (record.timestamp?, self.timestamp_tolerance?);
        let is_out_of_range = now_ms.saturating_sub(timestamp) > max_behind
            || timestamp.saturating_sub(now_ms) > max_ahead;
        is_out_of_range.then(|| {
            format!(
                "the timestamp {timestamp} is further from the broker's clock than the topic allows"
            )
        })
    }
}

/// Describes a topic. If it does not exist, the error explains how to create it.
pub(crate) async fn describe(
    kafka: &Kafka,
    name: &str,
) -> Result<TopicDescription, ConnectorError> {
    find(kafka, name)
        .await?
        .ok_or_else(|| missing_topic_error(name))
}

/// Describes a topic if it exists.
pub(crate) async fn find(
    kafka: &Kafka,
    name: &str,
) -> Result<Option<TopicDescription>, ConnectorError> {
    let options = DescribeTopicsOptions::default();
    let topics = kafka.admin().describe_topics([name], options).await;
    let mut topics = topics.map_err(|error| connector_error(&error))?;
    match topics.remove(name) {
        Some(Ok(topic)) => Ok(Some(topic)),
        None
        | Some(Err(KrafkaError::Broker {
            code: ErrorCode::UnknownTopicOrPartition,
            ..
        })) => Ok(None),
        Some(Err(error)) => Err(connector_error(&error)),
    }
}

/// Describes a topic that has just been created. The controller confirms a creation before the
/// brokers have learned of it.
pub(crate) async fn describe_created(
    kafka: &Kafka,
    name: &str,
) -> Result<TopicDescription, ConnectorError> {
    let deadline = Instant::now() + PROPAGATION_TIMEOUT;
    while Instant::now() < deadline {
        if let Some(topic) = find(kafka, name).await? {
            return Ok(topic);
        }
        sleep(PROPAGATION_DELAY).await;
    }
    Err(missing_topic_error(name))
}

/// Creates a topic unless it already exists.
pub(crate) async fn create_topic(kafka: &Kafka, topic: NewTopic) -> Result<(), ConnectorError> {
    try_create_topic(kafka, topic)
        .await
        .map_err(|error| connector_error(&error))
}

/// Like [`create_topic`], for callers that act on the broker's error code.
pub(crate) async fn try_create_topic(kafka: &Kafka, topic: NewTopic) -> Result<(), KrafkaError> {
    let admin = kafka.admin();
    let created = admin
        .create_topics([topic], CreateTopicsOptions::default())
        .await?;
    match created.into_values().next() {
        None
        | Some(
            Ok(())
            | Err(KrafkaError::Broker {
                code: ErrorCode::TopicAlreadyExists,
                ..
            }),
        ) => Ok(()),
        Some(Err(error)) => Err(error),
    }
}

fn missing_topic_error(name: &str) -> ConnectorError {
    let message = format!("the topic `{name}` does not exist");
    let hint = format!("kafka-topics.sh --create --topic {name}");
    ConnectorError::new(ErrorKind::Unavailable, message)
        .with_cause(ErrorCause::MissingObject)
        .with_remedy(hint)
}

/// Returns identifiers that two connections share only if they reach the same cluster. The cluster ID
/// is not enough, because container images set the same one everywhere.
pub(crate) async fn cluster_identity(kafka: &Kafka) -> Result<Vec<String>, ConnectorError> {
    let cluster = kafka
        .admin()
        .describe_cluster(DescribeClusterOptions::default())
        .await
        .map_err(|error| connector_error(&error))?;
    Ok(cluster
        .brokers
        .iter()
        .map(|broker| format!("{} {}:{}", cluster.cluster_id, broker.host, broker.port))
        .collect())
}
