//! Preflight checks of the `kafka` source.

use hermod_sdk::{ConnectorError, FindingSeverity, PreflightFinding};
use krafka::admin::ListConsumerGroupOffsetsOptions;

use super::{KafkaSourceConfig, subscription::matching_topics};
use crate::kafka::{
    error::connector_error,
    preflight::{fault_finding, findings},
    topic::describe,
};

/// Checks the topics that a source reads.
pub(crate) async fn source(
    config: &KafkaSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let kafka = config.access().connect().await?;
    let mut all_findings = Vec::new();
    for name in &config.topics {
        let topic_findings = match describe(&kafka, name).await {
            Ok(topic) => findings(&topic),
            Err(error) => vec![fault_finding(&error)],
        };
        all_findings.extend(topic_findings.into_iter().map(|mut finding| {
            finding.text = format!("`{name}`: {}", finding.text);
            finding
        }));
    }
    if let Ok(Some(pattern)) = config.pattern() {
        all_findings.push(match matching_topics(&kafka, Some(&pattern)).await?.len() {
            0 => PreflightFinding::new(
                FindingSeverity::Warning,
                "no topic matches `topic_pattern` yet",
            )
            .with_remedy(
                "the pattern is a regular expression for the whole name, such as `shop\\..*`",
            ),
            count => PreflightFinding::new(
                FindingSeverity::Note,
                format!("topics that match `topic_pattern`: {count}"),
            ),
        });
    }
    if let Some(group) = &config.group_id {
        let options = ListConsumerGroupOffsetsOptions::default();
        let offsets = kafka
            .admin()
            .list_consumer_group_offsets(group, options)
            .await;
        if let Err(error) = offsets {
            all_findings.push(fault_finding(&connector_error(&error)));
        }
    }
    Ok(all_findings)
}
