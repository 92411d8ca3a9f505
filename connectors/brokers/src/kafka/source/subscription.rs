//! The topics and partitions that a source reads, which change over time.

use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};

use hermod_sdk::{
    ConnectorError, ErrorKind,
    internal::{DatasetName, OwnOutput},
};
use krafka::{
    Kafka,
    admin::{DescribeTopicsOptions, ListTopicsOptions, TopicDescription},
};
use regex::Regex;
use tokio::time::timeout;

use super::{KafkaSourceConfig, KafkaStart, partitions::KafkaPartitionTracker};
use crate::kafka::{error::connector_error, topic::describe};

/// Interval between searches for new topics and partitions.
pub(super) const DISCOVERY_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct KafkaSubscription {
    listed: Vec<String>,
    pattern: Option<Regex>,
    own_output: Option<OwnOutput>,
    /// The number of partitions of each topic.
    topics: BTreeMap<String, usize>,
    refreshed_at: Instant,
}

impl KafkaSubscription {
    /// Finds the topics and registers them with `partitions`.
    pub(super) async fn open(
        kafka: &Kafka,
        config: &KafkaSourceConfig,
        partitions: &KafkaPartitionTracker,
    ) -> Result<Self, ConnectorError> {
        let mut subscription = Self {
            listed: config.topics.clone(),
            pattern: config
                .pattern()
                .map_err(|reason| ConnectorError::new(ErrorKind::Invalid, reason))?,
            own_output: config.own_output.clone(),
            topics: BTreeMap::new(),
            refreshed_at: Instant::now(),
        };
        for name in &config.topics {
            let topic = describe(kafka, name).await?;
            partitions.register_topic(name, &topic)?;
            subscription
                .topics
                .insert(name.clone(), topic.partitions.len());
        }
        if let Some(own_output) = &config.own_output {
            own_output.locate().await;
        }
        if subscription.pattern.is_some() {
            // Topics may have been created while the source was stopped.
            if partitions.has_stored_offsets() {
                partitions.start_new_topics_at_oldest();
            }
            let found = subscription.discover(kafka).await?;
            subscription.update(found, partitions)?;
            if subscription.topics.is_empty() && config.start == KafkaStart::New {
                partitions.record_start_without_topics();
            }
        }
        Ok(subscription)
    }

    pub(super) fn topics(&self) -> impl ExactSizeIterator<Item = &String> {
        self.topics.keys()
    }

    /// Returns whether an assignment consists of exactly the subscribed partitions.
    pub(super) fn is_covered_by(&self, assignment: &HashMap<String, Vec<i32>>) -> bool {
        let counts = assignment
            .iter()
            .map(|(topic, partitions)| (topic.clone(), partitions.len()));
        self.topics == counts.filter(|(_, count)| *count > 0).collect()
    }

    /// Searches for topics and partitions if that is due, and returns whether they changed.
    pub(super) async fn refresh(
        &mut self,
        kafka: &Kafka,
        partitions: &KafkaPartitionTracker,
    ) -> Result<bool, ConnectorError> {
        if self.refreshed_at.elapsed() < DISCOVERY_INTERVAL {
            return Ok(false);
        }
        let found = timeout(DISCOVERY_INTERVAL, self.discover(kafka)).await;
        self.refreshed_at = Instant::now();
        let found = match found {
            Ok(Ok(found)) => found,
            Ok(Err(error)) if error.kind() != ErrorKind::Unavailable => return Err(error),
            // Polling reports an outage, and the next search makes up for this one.
            Ok(Err(_)) | Err(_) => return Ok(false),
        };
        let before = self.topics.clone();
        self.update(found, partitions)?;
        for topic in self.topics().filter(|topic| !before.contains_key(*topic)) {
            partitions.start_at_oldest(topic);
        }
        Ok(self.topics != before)
    }

    /// Describes the listed and the matching topics. The description is `None` if there is none at
    /// the moment, for example because the topic was just deleted.
    async fn discover(&self, kafka: &Kafka) -> Result<DiscoveredTopics, ConnectorError> {
        let mut names = matching_topics(kafka, self.pattern.as_ref()).await?;
        names.retain(|name| !self.listed.contains(name));
        if let Some(own_output) = &self.own_output {
            names.retain(|name| !own_output.skips(&DatasetName::new(name.as_str())));
        }
        names.extend(self.listed.iter().cloned());
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let described = kafka
            .admin()
            .describe_topics(&names, DescribeTopicsOptions::default())
            .await;
        let described = described
            .map_err(|error| connector_error(&error))?
            .into_iter();
        Ok(described.map(|(name, topic)| (name, topic.ok())).collect())
    }

    fn update(
        &mut self,
        found: DiscoveredTopics,
        partitions: &KafkaPartitionTracker,
    ) -> Result<(), ConnectorError> {
        let mut topics = BTreeMap::new();
        for (name, topic) in found {
            if let Some(topic) = topic {
                partitions.register_topic(&name, &topic)?;
                topics.insert(name, topic.partitions.len());
            } else if let Some(count) = self.topics.get(&name) {
                topics.insert(name, *count);
            }
        }
        self.topics = topics;
        Ok(())
    }
}

type DiscoveredTopics = Vec<(String, Option<TopicDescription>)>;

/// Lists the topics that match a pattern, except Kafka's internal ones and Hermod's offset topic.
pub(super) async fn matching_topics(
    kafka: &Kafka,
    pattern: Option<&Regex>,
) -> Result<Vec<String>, ConnectorError> {
    let Some(pattern) = pattern else {
        return Ok(Vec::new());
    };
    let names = kafka
        .admin()
        .list_topics(ListTopicsOptions::default())
        .await;
    let mut names = names.map_err(|error| connector_error(&error))?;
    names.retain(|name| {
        pattern.is_match(name) && !name.starts_with("__") && name != "hermod-tokens"
    });
    Ok(names)
}
