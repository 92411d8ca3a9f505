//! A remote buffer in a single-partition topic. It has one owner, and each append is one
//! transaction.
//!
//! A new owner fences the previous one by taking over the transactional ID, and then writes a
//! marker record. After an outage, the topic itself shows which of an owner's transactions
//! committed and whether another owner has taken over.

mod reader;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, ErrorKind, RemoteLog, RemoteLogDurability, RemoteLogName, RemoteLogReader,
    internal::Opaque,
};
use krafka::{
    Compression, ConsumerRecord, Kafka,
    admin::{DeleteRecordsOptions, NewTopic, TopicPartition},
};

use super::{KafkaSinkConfig, output::buffer_topic};
use crate::kafka::{
    client::{KafkaProducer as _, KafkaTransactionalProducer, ProducerBatching, TopicRecord},
    error::{connector_error, fenced_as_retryable},
    record::OutgoingKafkaRecord,
    scanner::{KafkaTopicScanner, high_watermark},
    topic::{KafkaTopicLimits, create_topic, describe, describe_created},
};
use reader::{KafkaBufferReader, entries};

/// Number of records to read at a time.
const READ_BATCH_RECORDS: usize = 64;
/// Maximum size of an entry.
const MAX_ENTRY_BYTES: usize = 512 << 10;
/// Space reserved in a record batch for the overhead around an entry.
const OVERHEAD_BYTES: usize = 1 << 10;

/// A remote buffer stored in a Kafka topic.
pub(crate) struct KafkaRemoteBuffer {
    kafka: Arc<Opaque<Kafka>>,
    config: KafkaSinkConfig,
    topic: std::sync::Arc<str>,
    batching: ProducerBatching,
    durability: RemoteLogDurability,
    max_entry_bytes: usize,
    writer: Option<KafkaTransactionalProducer>,
    /// Distinguishes this owner's records from those of other owners.
    owner_id: String,
    /// Number of records that this owner has written to the topic.
    record_count: u64,
    /// The offset up to which the topic has been inspected.
    seen_offset: i64,
    /// Number of entries of the append being retried that are already in the topic.
    already_written: usize,
    /// Entries left by previous owners, until they have been read.
    backlog: Option<KafkaTopicScanner>,
}

impl KafkaRemoteBuffer {
    /// Takes ownership of the buffer, creating its topic if necessary.
    pub(crate) async fn open(
        config: &KafkaSinkConfig,
        name: &RemoteLogName,
    ) -> Result<Self, ConnectorError> {
        let kafka = config.access().connect().await?;
        let topic = buffer_topic(config, &name.workflow);
        let description = if let Ok(description) = describe(&kafka, &topic).await {
            description
        } else {
            let replication_factor = name.copies.map_or(-1, i16::from);
            let new_topic = NewTopic::new(&topic, 1, replication_factor)
                .map_err(|error| connector_error(&error))?;
            // Disable retention: only Hermod deletes records.
            let new_topic = new_topic
                .with_config("cleanup.policy", "delete")
                .with_config("retention.ms", "-1")
                .with_config("retention.bytes", "-1");
            create_topic(&kafka, new_topic).await?;
            describe_created(&kafka, &topic).await?
        };
        let replicas = description
            .partitions
            .iter()
            .map(|partition| partition.replicas.len());
        let replication_factor = replicas.min().unwrap_or(1).max(1);
        if name
            .copies
            .is_some_and(|required| replication_factor < usize::from(required))
        {
            let message = format!(
                "the topic `{topic}` has a replication factor of only {replication_factor}"
            );
            let error = ConnectorError::new(ErrorKind::Invalid, message);
            return Err(error.with_remedy("kafka-reassign-partitions.sh"));
        }
        let max_bytes = KafkaTopicLimits::fetch(&kafka, &topic).await?.max_bytes;
        let mut buffer = Self {
            batching: ProducerBatching {
                compression: Compression::None,
                max_bytes,
            },
            durability: durability_for(replication_factor as u32),
            max_entry_bytes: max_bytes
                .saturating_sub(OVERHEAD_BYTES)
                .clamp(OVERHEAD_BYTES, MAX_ENTRY_BYTES),
            writer: None,
            owner_id: uuid::Uuid::new_v4().simple().to_string(),
            record_count: 0,
            seen_offset: 0,
            already_written: 0,
            backlog: None,
            topic: topic.into(),
            kafka,
            config: config.clone(),
        };
        buffer.take_over().await?;
        Ok(buffer)
    }

    /// Fences the current producer and writes a marker record. No other owner can add records
    /// afterward, so the backlog read next is complete.
    async fn take_over(&mut self) -> Result<(), ConnectorError> {
        let transactional_id = self.transactional_id();
        let writer =
            KafkaTransactionalProducer::open(&self.kafka, self.batching, &transactional_id).await?;
        let record = self.record(&Bytes::new(), 1);
        if let Err(error) = writer.write(vec![record]).await {
            writer.close().await;
            return Err(fenced_as_retryable(error));
        }
        self.record_count = 1;
        self.writer = Some(writer);
        let scanner = KafkaTopicScanner::open(&self.kafka, &self.topic, READ_BATCH_RECORDS).await?;
        self.seen_offset = scanner.end();
        self.backlog = Some(scanner);
        Ok(())
    }

    fn transactional_id(&self) -> String {
        format!("hermod/buffer/{}", self.topic)
    }

    fn record(&self, entry: &Bytes, number: u64) -> TopicRecord {
        TopicRecord {
            topic: self.topic.clone(),
            record: OutgoingKafkaRecord {
                key: Some(format!("{}:{number}", self.owner_id).into()),
                value: Some(entry.clone()),
                headers: Vec::new(),
                timestamp: None,
            },
        }
    }

    /// Returns the producer. After a failure, creates a new one and determines what the old one
    /// wrote.
    async fn writer(&mut self) -> Result<KafkaTransactionalProducer, ConnectorError> {
        if let Some(writer) = self.writer.take() {
            return Ok(writer);
        }
        self.catch_up().await?;
        let writer =
            KafkaTransactionalProducer::open(&self.kafka, self.batching, &self.transactional_id())
                .await?;
        // I5: another owner may have taken over before we reclaimed the ID. It will reclaim the ID
        // in turn, and we will find its marker record.
        if let Err(error) = self.catch_up().await {
            writer.close().await;
            return Err(error);
        }
        Ok(writer)
    }

    /// Inspects the records added to the topic since the last check.
    async fn catch_up(&mut self) -> Result<(), ConnectorError> {
        let scanner = KafkaTopicScanner::open_from(
            &self.kafka,
            &self.topic,
            READ_BATCH_RECORDS,
            self.seen_offset,
        )
        .await?;
        loop {
            let records = scanner.records().await?;
            if records.is_empty() {
                break;
            }
            for record in records {
                let Some(number) = self.own_sequence_number(&record) else {
                    scanner.close().await?;
                    let message = "another node has taken over the buffer";
                    return Err(ConnectorError::new(ErrorKind::Fenced, message));
                };
                if number > self.record_count {
                    self.record_count = number;
                    self.already_written += 1;
                }
                self.seen_offset = record.offset + 1;
            }
        }
        scanner.close().await
    }

    /// Returns the sequence number of a record, if this owner wrote it.
    fn own_sequence_number(&self, record: &ConsumerRecord) -> Option<u64> {
        let key = std::str::from_utf8(record.key.as_deref()?).ok()?;
        key.strip_prefix(&*self.owner_id)?
            .strip_prefix(':')?
            .parse()
            .ok()
    }
}

fn durability_for(replicas: u32) -> RemoteLogDurability {
    let description = match replicas {
        1 => "each message is stored on one Kafka broker; the operating system decides when it \
         reaches the disk unless `flush.messages` is 1"
            .to_owned(),
        replicas => format!(
            "each message is stored on all {replicas} Kafka brokers that are in sync; the \
             operating system decides when it reaches their disks unless `flush.messages` is 1"
        ),
    };
    RemoteLogDurability::new(replicas, false, description)
}

#[async_trait]
impl RemoteLog for KafkaRemoteBuffer {
    fn entry_bytes_max(&self) -> usize {
        self.max_entry_bytes
    }

    fn promise(&self) -> RemoteLogDurability {
        self.durability.clone()
    }

    async fn read(&mut self) -> Result<Vec<(u64, Bytes)>, ConnectorError> {
        while let Some(backlog) = &self.backlog {
            let records = backlog.records().await?;
            if records.is_empty() {
                backlog.close().await?;
                self.backlog = None;
            }
            let entries = entries(records);
            if !entries.is_empty() {
                return Ok(entries);
            }
        }
        Ok(Vec::new())
    }

    async fn end(&mut self) -> Result<u64, ConnectorError> {
        let end = high_watermark(&self.kafka, &self.topic).await;
        let end = end.map_err(|error| connector_error(&error))?;
        Ok(end as u64)
    }

    async fn append(&mut self, entries: &[Bytes]) -> Result<(), ConnectorError> {
        let writer = self.writer().await?;
        let unwritten = entries.get(self.already_written..).unwrap_or_default();
        if !unwritten.is_empty() {
            let records = unwritten.iter().zip(self.record_count + 1..);
            let records = records.map(|(entry, number)| self.record(entry, number));
            let result = writer.write(records.collect()).await;
            if let Err(error) = result {
                writer.close().await;
                // Only the topic can show whether another owner has taken over.
                return Err(fenced_as_retryable(error));
            }
            self.record_count += unwritten.len() as u64;
        }
        self.writer = Some(writer);
        self.already_written = 0;
        Ok(())
    }

    async fn forget(&mut self, before: u64) -> Result<(), ConnectorError> {
        let partition = TopicPartition::new(&*self.topic, 0);
        let admin = self.kafka.admin();
        let deleted = admin.delete_records(
            [(partition, before as i64)],
            DeleteRecordsOptions::default(),
        );
        let deleted = deleted.await.map_err(|error| connector_error(&error))?;
        match deleted.into_values().next() {
            Some(Err(error)) => Err(connector_error(&error)),
            _ => Ok(()),
        }
    }

    fn reader(&self) -> Option<Box<dyn RemoteLogReader>> {
        let topic = self.topic.to_string();
        Some(Box::new(KafkaBufferReader::new(self.config.clone(), topic)))
    }
}
