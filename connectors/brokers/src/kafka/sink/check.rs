//! Preflight checks of the `kafka` sink.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};

use super::KafkaSinkConfig;
use crate::kafka::{
    preflight::{fault_finding, findings},
    topic::{KafkaTopicLimits, describe, find},
};

/// Checks the topic that a sink writes to.
pub(crate) async fn sink(
    config: &KafkaSinkConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let kafka = config.access().connect().await?;
    if !config.has_fixed_topic()
        || config.create_topics && find(&kafka, &config.topic).await?.is_none()
    {
        return Ok(Vec::new());
    }
    let topic = match describe(&kafka, &config.topic).await {
        Ok(topic) => topic,
        Err(error) => return Ok(vec![fault_finding(&error)]),
    };
    let mut findings = findings(&topic);
    if KafkaTopicLimits::fetch(&kafka, &config.topic)
        .await?
        .is_compacted
    {
        let text = "the topic is compacted: messages without a key become dead letters";
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    Ok(findings)
}
