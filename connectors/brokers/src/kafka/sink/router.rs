//! Chooses the topic of each message and knows the limits of the topics in use.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::text::template::TopicNameTemplate;
use hermod_sdk::{ConnectorError, ErrorKind, Message, internal::Opaque};
use krafka::{Kafka, KrafkaError, admin::NewTopic, error::ErrorCode};
use tokio::time::Instant;

use super::KafkaSinkConfig;
use crate::kafka::{
    client::BATCH_BYTES,
    error::connector_error,
    topic::{KafkaTopicLimits, describe, describe_created, find, try_create_topic},
};

/// Maximum number of topics whose limits are cached (I9).
const TOPICS_MAX: usize = 10_000;
/// How long a topic is known to be unusable before the cluster is asked again.
const UNUSABLE_TTL: Duration = Duration::from_secs(1);

/// Topics that only the brokers may write.
const INTERNAL_TOPICS: [&str; 4] = [
    "__consumer_offsets",
    "__transaction_state",
    "__share_group_state",
    "__cluster_metadata",
];

/// A topic that can be written.
pub(super) struct RoutedTopic {
    pub(super) name: Arc<str>,
    pub(super) limits: KafkaTopicLimits,
}

/// A topic, or the reason a message cannot go there.
pub(super) type Route = Result<Arc<RoutedTopic>, String>;

pub(crate) struct KafkaTopicRouter {
    kafka: Arc<Opaque<Kafka>>,
    template: TopicNameTemplate,
    offset_topic: String,
    creates_topics: bool,
    topics: HashMap<String, (Route, Instant)>,
    /// The smallest `max.message.bytes` seen, which bounds the producer's batches.
    smallest_limit: Option<usize>,
}

/// Returns why Kafka does not accept a topic name, if it does not.
pub(super) fn invalid_name_reason(name: &str) -> Option<String> {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let is_valid =
        name.len() <= 249 && name.chars().all(is_legal) && !matches!(name, "" | "." | "..");
    (!is_valid).then(|| {
        format!(
            "`{name}` is not a valid topic name. Use up to 249 letters, digits, `.`, `_` and `-`"
        )
    })
}

impl KafkaTopicRouter {
    pub(super) fn new(
        kafka: Arc<Opaque<Kafka>>,
        config: &KafkaSinkConfig,
    ) -> Result<Self, ConnectorError> {
        let template = TopicNameTemplate::parse(&config.topic);
        Ok(Self {
            kafka,
            template: template.map_err(|reason| ConnectorError::new(ErrorKind::Invalid, reason))?,
            offset_topic: config.token_topic.clone(),
            creates_topics: config.create_topics,
            topics: HashMap::new(),
            smallest_limit: None,
        })
    }

    /// Forgets what it knows about topics, for a new session, and returns the size limit for that
    /// session's batches.
    pub(super) async fn refresh(&mut self) -> Result<usize, ConnectorError> {
        self.topics.clear();
        let Some(name) = self.template.fixed().map(str::to_owned) else {
            return Ok(*self
                .smallest_limit
                .get_or_insert(KafkaTopicLimits::default().max_bytes));
        };
        let topic = match self.load(&name).await? {
            Ok(topic) => topic,
            // With a single topic, no message is to blame.
            Err(reason) if self.creates_topics => {
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason));
            }
            Err(reason) => {
                describe(&self.kafka, &name).await?;
                return Err(ConnectorError::new(ErrorKind::Unavailable, reason));
            }
        };
        let limit = topic.limits.max_bytes;
        self.smallest_limit = Some(limit);
        self.topics.insert(name, (Ok(topic), Instant::now()));
        Ok(limit)
    }

    /// Returns the topic of a message.
    ///
    /// # Errors
    /// Fails if the cluster cannot be asked, or the session must be reopened with smaller batches.
    pub(super) async fn route(&mut self, message: &Message) -> Result<Route, ConnectorError> {
        if let Some((route, _)) = self.template.fixed().and_then(|name| self.topics.get(name)) {
            return Ok(route.clone());
        }
        let name = match self.template.render(message, "topic") {
            Ok(name) => name,
            Err(reason) => return Ok(Err(reason)),
        };
        if let Some((route, loaded_at)) = self.topics.get(&name)
            && (route.is_ok() || loaded_at.elapsed() < UNUSABLE_TTL)
        {
            return Ok(route.clone());
        }
        if name == self.offset_topic {
            return Ok(Err(format!(
                "the topic `{name}` is reserved for committed offsets"
            )));
        }
        let route = match invalid_name_reason(&name) {
            Some(reason) => Err(reason),
            None if INTERNAL_TOPICS.contains(&name.as_str()) => {
                Err(format!("the topic `{name}` is internal to Kafka"))
            }
            None => self.load(&name).await?,
        };
        if let Ok(topic) = &route
            && topic.limits.max_bytes
                < self
                    .smallest_limit
                    .unwrap_or(usize::MAX)
                    .min(2 * BATCH_BYTES)
        {
            self.smallest_limit = Some(topic.limits.max_bytes);
            let message =
                format!("reconnecting with batches that fit the `max.message.bytes` of `{name}`");
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        if self.topics.len() >= TOPICS_MAX {
            self.topics.clear();
        }
        self.topics.insert(name, (route.clone(), Instant::now()));
        Ok(route)
    }

    fn load<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Route, ConnectorError>> {
        Box::pin(async move {
            if find(&self.kafka, name).await?.is_none() {
                if !self.creates_topics {
                    return Ok(Err(format!(
                        "the topic `{name}` does not exist. Create it, or set `create_topics`"
                    )));
                }
                let topic = NewTopic::new(name, -1, -1).map_err(|error| connector_error(&error))?;
                match try_create_topic(&self.kafka, topic).await {
                    // For example, a name that differs from an existing one only in `.` and `_`.
                    Err(
                        error @ KrafkaError::Broker {
                            code: ErrorCode::InvalidTopic,
                            ..
                        },
                    ) => {
                        return Ok(Err(format!("cannot create the topic `{name}`: {error}")));
                    }
                    created => created.map_err(|error| connector_error(&error))?,
                }
                describe_created(&self.kafka, name).await?;
            }
            Ok(Ok(Arc::new(RoutedTopic {
                name: name.into(),
                limits: KafkaTopicLimits::fetch(&self.kafka, name).await?,
            })))
        })
    }
}
