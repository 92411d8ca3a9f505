//! Reads a topic from its oldest record to its end, without a consumer group.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, TargetScan, internal::Opaque};
use krafka::{
    ConsumerRecord, Kafka, KrafkaError,
    admin::{ListOffsetsOptions, ListedOffset, OffsetSpec, TopicPartition},
    consumer::{AutoOffsetReset, Consumer, IsolationLevel},
};

use super::{error::connector_error, topic::describe};

/// Poll timeout.
const POLL_TIMEOUT: Duration = Duration::from_millis(200);

/// Reads a topic up to the end offsets it had when the scan started.
pub(crate) struct KafkaTopicScanner {
    consumer: Opaque<Consumer>,
    topic: String,
    end_offsets: Vec<(i32, i64)>,
}

impl KafkaTopicScanner {
    /// Starts a scan that returns at most `count` records at a time.
    pub(crate) fn open<'a>(
        kafka: &'a Kafka,
        topic: &'a str,
        count: usize,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move { Self::open_from(kafka, topic, count, 0).await })
    }

    /// Starts a scan at an offset of the first partition, or at the oldest record after it.
    pub(crate) fn open_from<'a>(
        kafka: &'a Kafka,
        topic: &'a str,
        count: usize,
        from: i64,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let convert_error = |error| connector_error(&error);
            let partitions = describe(kafka, topic).await?.partitions;
            let consumer = kafka
                .consumer_without_group()
                .isolation_level(IsolationLevel::ReadCommitted)
                .auto_offset_reset(AutoOffsetReset::Earliest)
                .max_poll_records(i32::try_from(count).unwrap_or(i32::MAX).max(1))
                .metrics_push(false)
                .build()
                .await
                .map_err(convert_error)?;
            let partitions: Vec<i32> = partitions.iter().map(|info| info.partition).collect();
            let ends_by_partition = end_offsets(kafka, topic, &partitions, true)
                .await
                .map_err(convert_error)?;
            consumer
                .assign(topic, partitions)
                .await
                .map_err(convert_error)?;
            if from > 0 {
                consumer.seek(topic, 0, from).await.map_err(convert_error)?;
            }
            Ok(Self {
                consumer: Opaque::new(consumer),
                topic: topic.to_owned(),
                end_offsets: ends_by_partition,
            })
        })
    }

    /// Returns the end offset that the first partition had when the scan started.
    pub(crate) fn end(&self) -> i64 {
        self.end_offsets.first().map_or(0, |(_, end)| *end)
    }

    /// Restarts the scan for a range of the first partition; `end` is exclusive.
    pub(crate) async fn seek_range(&mut self, from: i64, end: i64) -> Result<(), ConnectorError> {
        let position = self.consumer.position(&self.topic, 0).await;
        if position != Some(from) {
            let result = self.consumer.seek(&self.topic, 0, from).await;
            result.map_err(|error| connector_error(&error))?;
        }
        self.end_offsets = vec![(0, end)];
        Ok(())
    }

    async fn is_finished(&self) -> bool {
        for (partition, end) in &self.end_offsets {
            let position = self.consumer.position(&self.topic, *partition).await;
            if position.is_none_or(|position| position < *end) {
                return false;
            }
        }
        true
    }

    /// Waits for the next records. Returns an empty list at the end.
    pub(crate) fn records(&self) -> BoxFuture<'_, Result<Vec<ConsumerRecord>, ConnectorError>> {
        Box::pin(async move {
            while !self.is_finished().await {
                let records = self.consumer.poll(POLL_TIMEOUT).await;
                let records = records.map_err(|error| connector_error(&error))?;
                if !records.is_empty() {
                    return Ok(records.into_iter().collect());
                }
            }
            Ok(Vec::new())
        })
    }

    pub(crate) async fn close(&self) -> Result<(), ConnectorError> {
        let result = self.consumer.close().await;
        result.map_err(|error| connector_error(&error))
    }
}

#[async_trait]
impl TargetScan for KafkaTopicScanner {
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        loop {
            let records = self.records().await?;
            if records.is_empty() {
                self.close().await?;
                return Ok(Vec::new());
            }
            let values = records.into_iter().filter_map(|record| record.value);
            let values: Vec<Bytes> = values.collect();
            // A batch of only tombstones is not the end.
            if !values.is_empty() {
                return Ok(values);
            }
        }
    }
}

/// Returns the high watermark of the first partition. Read-committed consumers may briefly see
/// less, because brokers acknowledge a commit before they have written its marker to every
/// partition.
pub(crate) async fn high_watermark(kafka: &Kafka, topic: &str) -> Result<i64, KrafkaError> {
    let offsets = end_offsets(kafka, topic, &[0], false).await?;
    Ok(offsets.first().map_or(0, |(_, end)| *end))
}

/// Returns the end offsets of partitions, optionally as seen by read-committed consumers.
async fn end_offsets(
    kafka: &Kafka,
    topic: &str,
    partitions: &[i32],
    read_committed: bool,
) -> Result<Vec<(i32, i64)>, KrafkaError> {
    let specs = partitions
        .iter()
        .map(|partition| (TopicPartition::new(topic, *partition), OffsetSpec::Latest));
    let options = ListOffsetsOptions::default().read_committed(read_committed);
    let admin = kafka.admin();
    let listed = admin.list_offsets(specs.collect::<Vec<_>>(), options);
    let end = |(key, end): (TopicPartition, Result<ListedOffset, KrafkaError>)| {
        Ok((key.partition, end?.offset))
    };
    listed.await?.into_iter().map(end).collect()
}
