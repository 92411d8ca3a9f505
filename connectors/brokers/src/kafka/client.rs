//! The producer interface, which keeps the client library replaceable.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use hermod_sdk::{ConnectorError, ErrorKind, internal::Opaque};
use krafka::{
    CloseOptions, Compression, Kafka, KrafkaError,
    producer::{Producer, ProducerBuilder, TransactionalProducer},
};

use super::{
    error::{connector_error, fenced_as_retryable, is_record_rejection},
    record::OutgoingKafkaRecord,
};

/// How long a record may wait for its acknowledgment before that counts as an outage.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the library may take to discard pending records on close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Size of the buffer for unsent records.
const BUFFER_BYTES: usize = 64 << 20;
/// Size of one batch for one partition.
pub(crate) const BATCH_BYTES: usize = 256 << 10;

/// A record and its destination topic.
pub(crate) struct TopicRecord {
    pub(crate) topic: Arc<str>,
    pub(crate) record: OutgoingKafkaRecord,
}

/// Produces records, preserving their order within each partition.
#[async_trait]
pub(crate) trait KafkaProducer: Send + Sync {
    /// Writes records and waits until all in-sync replicas have them. Returns the rejection reason,
    /// if any, for each record.
    ///
    /// # Errors
    /// The outcome of all records is unknown, and the producer must be closed.
    /// [`ErrorKind::Fenced`] means that another producer may have taken over.
    async fn write(&self, records: Vec<TopicRecord>)
    -> Result<Vec<Option<String>>, ConnectorError>;

    /// Discards unsent records and closes the producer.
    async fn close(&self);
}

/// The compression and maximum size of record batches.
#[derive(Clone, Copy)]
pub(crate) struct ProducerBatching {
    pub(crate) compression: Compression,
    /// The topic's size limit.
    pub(crate) max_bytes: usize,
}

impl ProducerBatching {
    fn producer(self, kafka: &Kafka) -> ProducerBuilder {
        // The library estimates the size of a batch before compressing it.
        let max_batch_bytes = (self.max_bytes / 4 * 3).max(1);
        kafka
            .producer()
            .compression(self.compression)
            .batch_size(BATCH_BYTES.min(max_batch_bytes))
            .buffer_memory(BUFFER_BYTES.max(2 * self.max_bytes))
            .delivery_timeout(DELIVERY_TIMEOUT)
            .max_block(DELIVERY_TIMEOUT)
            .metrics_push(false)
    }
}

/// Produces records independently; the cluster deduplicates the library's retries.
pub(crate) struct KafkaIdempotentProducer(Opaque<Producer>);

impl KafkaIdempotentProducer {
    pub(crate) fn open(
        kafka: &Kafka,
        batching: ProducerBatching,
    ) -> BoxFuture<'_, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let producer = batching.producer(kafka).build().await;
            let producer = producer.map_err(|error| connector_error(&error))?;
            Ok(Self(Opaque::new(producer)))
        })
    }
}

#[async_trait]
impl KafkaProducer for KafkaIdempotentProducer {
    async fn write(
        &self,
        records: Vec<TopicRecord>,
    ) -> Result<Vec<Option<String>>, ConnectorError> {
        let mut handles = Vec::with_capacity(records.len());
        let mut failure = None;
        for record in records {
            match self.0.enqueue(to_library_record(record)).await {
                Ok(handle) => handles.push(handle),
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            }
        }
        // Wait for the other records even if one failed, so that later writes cannot overtake them.
        self.0
            .flush()
            .await
            .map_err(|error| connector_error(&error))?;
        let mut outcomes = Vec::with_capacity(handles.len());
        for handle in handles {
            match handle.await {
                Ok(_) => outcomes.push(None),
                Err(KrafkaError::Broker { code, message }) if is_record_rejection(code) => {
                    outcomes.push(Some(format!("{code:?}: {message}")));
                }
                Err(error) => failure = Some(error),
            }
        }
        match failure {
            Some(error) => Err(connector_error(&error)),
            None => Ok(outcomes),
        }
    }

    async fn close(&self) {
        // No caller is waiting for the remaining records.
        let options = CloseOptions::new().timeout(CLOSE_TIMEOUT);
        self.0.close_with(options).await.ok();
    }
}

/// Produces all records atomically in one transaction.
pub(crate) struct KafkaTransactionalProducer(Opaque<TransactionalProducer>);

impl KafkaTransactionalProducer {
    /// Fences any earlier producer with the same transactional ID and aborts its open transaction.
    pub(crate) fn open<'a>(
        kafka: &'a Kafka,
        batching: ProducerBatching,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Self, ConnectorError>> {
        Box::pin(async move {
            let producer = batching.producer(kafka).build_transactional(id).await;
            let producer =
                producer.map_err(|error| fenced_as_retryable(connector_error(&error)))?;
            Ok(Self(Opaque::new(producer)))
        })
    }

    fn commit(&self, records: Vec<TopicRecord>) -> BoxFuture<'_, Result<(), KrafkaError>> {
        Box::pin(async move {
            self.0.begin()?;
            for record in records {
                // The commit waits for all records and fails if any of them did.
                drop(self.0.enqueue(to_library_record(record)).await?);
            }
            self.0.commit().await
        })
    }
}

#[async_trait]
impl KafkaProducer for KafkaTransactionalProducer {
    async fn write(
        &self,
        records: Vec<TopicRecord>,
    ) -> Result<Vec<Option<String>>, ConnectorError> {
        let count = records.len();
        match self.commit(records).await {
            Ok(()) => Ok(vec![None; count]),
            // Since Kafka 4.0, a fenced producer also gets this error.
            Err(error) if error.requires_abort() => {
                Err(ConnectorError::new(ErrorKind::Fenced, error.to_string()))
            }
            Err(error) => Err(connector_error(&error)),
        }
    }

    async fn close(&self) {
        let options = CloseOptions::new().timeout(CLOSE_TIMEOUT);
        self.0.close_with(options).await.ok();
    }
}

fn to_library_record(topic_record: TopicRecord) -> krafka::Record {
    let OutgoingKafkaRecord {
        key,
        value,
        headers,
        timestamp,
    } = topic_record.record;
    let mut record = krafka::Record::new(&*topic_record.topic, value.clone().unwrap_or_default());
    if value.is_none() {
        record = record.without_value();
    }
    if let Some(key) = key {
        record = record.key(key);
    }
    if let Some(timestamp) = timestamp {
        record = record.timestamp(timestamp);
    }
    for (name, value) in headers {
        record = match value {
            Some(value) => record.header(name, value),
            None => record.null_header(name),
        };
    }
    record
}
