//! Preflight checks against a cluster: topic discovery and configuration problems.

use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, PreflightFinding};
use krafka::{
    Kafka,
    admin::{
        DescribeTopicsOptions, ListConsumerGroupOffsetsOptions, ListTopicsOptions, TopicDescription,
    },
};

use super::{
    error::connector_error,
    sink::KafkaSinkConfig,
    source::KafkaSourceConfig,
    topic::{KafkaTopicLimits, describe},
};

/// Lists the topics of a cluster.
pub(super) async fn discover(kafka: &Kafka) -> Result<Vec<Dataset>, ConnectorError> {
    let admin = kafka.admin();
    let names = admin.list_topics(ListTopicsOptions::default()).await;
    let names = names.map_err(|error| connector_error(&error))?;
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let topics = admin.describe_topics(&names, DescribeTopicsOptions::default());
    let topics = topics.await.map_err(|error| connector_error(&error))?;
    let datasets = names.iter().map(|name| {
        let mut dataset = Dataset::new("topic", "", name.clone());
        if let Some(Ok(topic)) = topics.get(name) {
            dataset.findings = findings(topic);
        }
        dataset
    });
    Ok(datasets.collect())
}

/// Checks the topic that a sink writes to.
pub(super) async fn sink(
    config: &KafkaSinkConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let kafka = config.access().connect().await?;
    let topic = match describe(&kafka, &config.topic).await {
        Ok(topic) => topic,
        Err(error) => return Ok(vec![fault(&error)]),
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

/// Checks the topics that a source reads.
pub(super) async fn source(
    config: &KafkaSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let kafka = config.access().connect().await?;
    let mut found = Vec::new();
    for name in &config.topics {
        let topic_findings = match describe(&kafka, name).await {
            Ok(topic) => findings(&topic),
            Err(error) => vec![fault(&error)],
        };
        found.extend(topic_findings.into_iter().map(|mut finding| {
            finding.text = format!("`{name}`: {}", finding.text);
            finding
        }));
    }
    if let Some(group) = &config.group_id {
        let options = ListConsumerGroupOffsetsOptions::default();
        let offsets = kafka
            .admin()
            .list_consumer_group_offsets(group, options)
            .await;
        if let Err(error) = offsets {
            found.push(fault(&connector_error(&error)));
        }
    }
    Ok(found)
}

fn fault(error: &ConnectorError) -> PreflightFinding {
    let finding = PreflightFinding::new(FindingSeverity::Fault, error.to_string());
    match error.mend() {
        Some(remedy) => finding.with_mend(remedy),
        None => finding,
    }
}

fn findings(topic: &TopicDescription) -> Vec<PreflightFinding> {
    let mut findings = Vec::new();
    let partitions = &topic.partitions;
    let count = partitions.len();
    let text =
        format!("the topic has {count} partitions; ordering is guaranteed only within a partition");
    if count > 1 {
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
    }
    let leaderless = partitions
        .iter()
        .filter(|partition| partition.leader.is_none())
        .count();
    if leaderless > 0 {
        let text =
            format!("{leaderless} of {count} partitions have no leader because brokers are down");
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text));
    }
    if partitions
        .iter()
        .any(|partition| partition.replicas.len() == 1)
    {
        let text = "the topic has only one replica, so a broker disk failure loses data";
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text));
    }
    findings
}
