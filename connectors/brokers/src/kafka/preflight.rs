//! Preflight checks against a cluster: topic discovery and configuration problems.

use hermod_connectors_kit::finding::finding;
use hermod_sdk::{ConnectorError, Dataset, FindingSeverity, PreflightFinding};
use krafka::{
    Kafka,
    admin::{DescribeTopicsOptions, ListTopicsOptions, TopicDescription},
};

use super::error::connector_error;

/// Lists the topics of a cluster.
pub(crate) async fn discover(kafka: &Kafka) -> Result<Vec<Dataset>, ConnectorError> {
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

pub(crate) fn fault_finding(error: &ConnectorError) -> PreflightFinding {
    finding(FindingSeverity::Fault, error)
}

pub(crate) fn findings(topic: &TopicDescription) -> Vec<PreflightFinding> {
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
