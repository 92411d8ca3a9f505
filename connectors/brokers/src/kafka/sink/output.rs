//! The topics that the sink writes.

use hermod_sdk::{
    ConnectorError,
    internal::{Located, OutputLocator, OutputRole, SinkOutput},
};

use super::KafkaSinkConfig;
use crate::{kafka::topic::cluster_identity, topic_output::TopicOutput};

/// Returns the topic of a workflow's remote buffer.
pub(super) fn buffer_topic(config: &KafkaSinkConfig, workflow: &str) -> String {
    format!("{}.{workflow}", config.topic)
}

pub(super) fn locator(config: &KafkaSinkConfig, workflow: &str, role: OutputRole) -> OutputLocator {
    let internal = match role {
        OutputRole::Buffer => Some(buffer_topic(config, workflow)),
        OutputRole::Messages | OutputRole::DeadLetters => {
            config.exactly_once.then(|| config.token_topic.clone())
        }
    };
    let topics = TopicOutput::new(&config.topic, role, internal);
    OutputLocator::new("kafka", (config.clone(), topics), locate)
}

async fn locate(
    (config, topics): (KafkaSinkConfig, TopicOutput),
) -> Result<Located<dyn SinkOutput>, ConnectorError> {
    let kafka = config.access().connect().await?;
    Ok(Located {
        server: cluster_identity(&kafka).await?,
        datasets: Box::new(topics),
    })
}
