//! Samples a few records from a topic.

use std::time::Duration;

use hermod_sdk::{ConnectorError, Message};
use tokio::time::{Instant, timeout_at};

use super::config::KafkaSourceConfig;
use crate::kafka::{record::record_to_message, scanner::KafkaTopicScanner};

/// How long to wait for records.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(3);

/// Reads the oldest records of a topic.
pub(crate) async fn read(
    config: &KafkaSourceConfig,
    topic: &str,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let kafka = config.access().connect().await?;
    let scanner = KafkaTopicScanner::open(&kafka, topic, count).await?;
    let (mut messages, deadline) = (Vec::new(), Instant::now() + SAMPLE_TIMEOUT);
    while messages.len() < count {
        let Ok(records) = timeout_at(deadline, scanner.records()).await else {
            break;
        };
        let records = records?;
        if records.is_empty() {
            break;
        }
        messages.extend(records.into_iter().map(record_to_message));
    }
    messages.truncate(count);
    scanner.close().await?;
    Ok(messages)
}
