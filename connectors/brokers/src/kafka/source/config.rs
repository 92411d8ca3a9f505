//! Configuration for the `kafka` source.

use hermod_connectors_kit::connection::{access::TlsSettings, identity::IdentitySettings};
use hermod_sdk::{ConfigProblems, ConnectorConfig, SourceContext, internal::OwnOutput};
use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::kafka::config::{KafkaAuth, KafkaConnectionConfig};

/// Where to start in a topic that has not been read before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum KafkaStart {
    /// At the oldest record.
    #[default]
    Oldest,
    /// After the newest record, so that only new records are read.
    New,
}

/// What to do if records were deleted before they were read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "KafkaLoss")]
pub enum KafkaLossPolicy {
    /// Stop the workflow and report the missing records.
    #[default]
    Stop,
    /// Report the missing records and continue from the oldest available one.
    Continue,
}

/// Configuration for the `kafka` source.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct KafkaSourceConfig {
    /// Bootstrap brokers, as `host:port`. The rest of the cluster is discovered from them.
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub brokers: Vec<String>,
    /// The topics to read.
    #[serde(default)]
    pub topics: Vec<String>,
    /// A regular expression for further topics to read, which must match the whole name. New topics
    /// are found within 5 seconds and read from the beginning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"shop\\..*")]
    pub topic_pattern: Option<String>,
    /// The consumer group ID. By default the source uses a dedicated group named after the workflow
    /// and the source.
    #[serde(default)]
    pub group_id: Option<String>,
    /// Where to start in a topic that has not been read before: `oldest` starts at the oldest
    /// available record, and `new` reads only new records. Partitions added later are always read
    /// from the beginning.
    #[serde(default)]
    pub start: KafkaStart,
    /// What to do if unread records are gone because the topic deleted them or was recreated:
    /// `stop` the workflow and report what is missing, or `continue` from the oldest available
    /// record.
    #[serde(default)]
    pub on_loss: KafkaLossPolicy,
    /// SASL authentication with the cluster.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection"]))]
    pub auth: Option<KafkaAuth>,
    /// Short-lived credentials instead of `auth`: `oauth2` and `azure` use SASL OAUTHBEARER, and
    /// `aws` uses Amazon MSK's IAM access control, which implies TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-role" = ["connection"]))]
    pub identity: Option<IdentitySettings>,
    /// Enables TLS. Use `{}` to verify brokers against the system trust store.
    #[serde(default)]
    #[schemars(extend("x-role" = ["connection", "destination"]))]
    pub tls: Option<TlsSettings>,
    /// What the workflow writes itself. Set when it starts.
    #[serde(skip)]
    pub(crate) own_output: Option<OwnOutput>,
}

impl KafkaSourceConfig {
    /// Creates a configuration for the given topics with default values for all other options.
    pub fn new(
        brokers: impl IntoIterator<Item = impl Into<String>>,
        topics: impl IntoIterator<Item = impl Into<String>>,
    ) -> Self {
        Self {
            brokers: brokers.into_iter().map(Into::into).collect(),
            topics: topics.into_iter().map(Into::into).collect(),
            group_id: None,
            topic_pattern: None,
            own_output: None,
            start: KafkaStart::default(),
            on_loss: KafkaLossPolicy::default(),
            auth: None,
            identity: None,
            tls: None,
        }
    }

    pub(crate) fn access(&self) -> KafkaConnectionConfig<'_> {
        KafkaConnectionConfig {
            brokers: &self.brokers,
            tls: self.tls.as_ref(),
            auth: self.auth.as_ref(),
            identity: self.identity.as_ref(),
        }
    }

    /// Compiles `topic_pattern`.
    pub(crate) fn pattern(&self) -> Result<Option<Regex>, String> {
        let compile = |pattern: &String| {
            Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")))
        };
        let compiled = self.topic_pattern.as_ref().map(compile).transpose();
        compiled.map_err(|error| format!("is not a valid regular expression: {error}"))
    }

    /// Returns the consumer group ID.
    pub(crate) fn group(&self, cx: &SourceContext) -> String {
        self.group_id
            .clone()
            .unwrap_or_else(|| default_group_id(cx))
    }
}

/// Returns the ID of a source's dedicated consumer group.
pub(crate) fn default_group_id(cx: &SourceContext) -> String {
    format!("hermod/{}/{}", cx.workflow, cx.source)
}

impl ConnectorConfig for KafkaSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        self.access().check(problems);
        match self.pattern() {
            Ok(None) if self.topics.is_empty() => {
                problems.add("/topics", "list at least one topic, or set `topic_pattern`");
            }
            Ok(_) => {}
            Err(reason) => problems.add("/topic_pattern", reason),
        }
        for (index, topic) in self.topics.iter().enumerate() {
            if topic.is_empty() {
                problems.add(format!("/topics/{index}"), "must not be empty");
            }
        }
        if self.group_id.as_deref() == Some("") {
            problems.add(
                "/group_id",
                "must not be empty. Omit it to use a dedicated group",
            );
        }
    }

    fn example() -> Value {
        json!({"brokers": ["kafka.example.com:9092"], "topics": ["orders"]})
    }
}
