//! The topics that the source selects by pattern.

use hermod_sdk::{
    ConnectorError,
    internal::{DatasetName, InputLocator, InputPattern, Located},
};
use regex::Regex;

use super::KafkaSourceConfig;
use crate::kafka::topic::cluster_identity;

#[derive(Clone)]
struct KafkaTopicPattern {
    pattern: Regex,
    config: KafkaSourceConfig,
}

pub(super) fn locator(config: &KafkaSourceConfig) -> Option<InputLocator> {
    let pattern = KafkaTopicPattern {
        pattern: config.pattern().ok()??,
        config: config.clone(),
    };
    Some(InputLocator::new("kafka", pattern, locate))
}

async fn locate(pattern: KafkaTopicPattern) -> Result<Located<dyn InputPattern>, ConnectorError> {
    let kafka = pattern.config.access().connect().await?;
    Ok(Located {
        server: cluster_identity(&kafka).await?,
        datasets: Box::new(pattern),
    })
}

impl InputPattern for KafkaTopicPattern {
    fn selects(&self, dataset: &DatasetName) -> bool {
        let name = &*dataset.name;
        self.pattern.is_match(name) && self.config.topics.iter().all(|topic| topic != name)
    }

    fn option(&self) -> &'static str {
        "topic_pattern"
    }
}
