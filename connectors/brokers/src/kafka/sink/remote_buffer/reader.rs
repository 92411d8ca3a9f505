//! Reads a remote buffer concurrently with its writer.

use std::ops::Range;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{ConnectorError, RemoteLogReader};
use krafka::ConsumerRecord;

use super::READ_BATCH_RECORDS;
use crate::kafka::{scanner::KafkaTopicScanner, sink::KafkaSinkConfig};

/// Reads a buffer's topic over a separate connection.
pub(crate) struct KafkaBufferReader {
    config: KafkaSinkConfig,
    topic: String,
    scanner: Option<KafkaTopicScanner>,
}

impl KafkaBufferReader {
    pub(crate) fn new(config: KafkaSinkConfig, topic: String) -> Self {
        Self {
            config,
            topic,
            scanner: None,
        }
    }
}

/// Extracts the entries from records, skipping the empty ownership markers.
pub(crate) fn entries(records: Vec<ConsumerRecord>) -> Vec<(u64, Bytes)> {
    let entries = records.into_iter().filter_map(|record| {
        let entry = record.value.filter(|entry| !entry.is_empty())?;
        Some((record.offset as u64, entry))
    });
    entries.collect()
}

#[async_trait]
impl RemoteLogReader for KafkaBufferReader {
    async fn read(
        &mut self,
        range: Range<u64>,
        _max_bytes: usize,
    ) -> Result<Vec<(u64, Bytes)>, ConnectorError> {
        let mut scanner = if let Some(scanner) = self.scanner.take() {
            scanner
        } else {
            let kafka = self.config.access().connect().await?;
            KafkaTopicScanner::open(&kafka, &self.topic, READ_BATCH_RECORDS).await?
        };
        scanner
            .seek_range(range.start as i64, range.end as i64)
            .await?;
        let in_range = loop {
            let records = scanner.records().await?;
            let is_end = records.is_empty();
            let mut in_range = entries(records);
            in_range.retain(|(offset, _)| range.contains(offset));
            if is_end || !in_range.is_empty() {
                break in_range;
            }
        };
        // After a failure the scanner is dropped, so the next call reconnects.
        self.scanner = Some(scanner);
        Ok(in_range)
    }
}
