//! Committed offsets, stored as one record per stream in a compacted, single-partition topic.
//!
//! An offset is written in the same transaction as the data, so it reflects exactly what the target
//! topic contains. The record key identifies the workflow, sink and stream. The record with an
//! empty stream name is the fence for the whole sink (I5).

use std::{collections::BTreeMap, time::Duration};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use hermod_connectors_kit::offset::fenced;
use hermod_sdk::{CommittedOffset, ConnectorError, ErrorKind, Position, SinkContext, Text};
use krafka::{
    Kafka, KrafkaError,
    admin::NewTopic,
    consumer::{AutoOffsetReset, Consumer, IsolationLevel},
    error::ErrorCode,
};
use serde::{Deserialize, Serialize};

use crate::kafka::{
    error::connector_error, record::OutgoingKafkaRecord, scanner, topic::try_create_topic,
};

/// Timeout for reading the offset topic. Other sinks may have open transactions in it, and those of
/// a crashed sink are aborted only after a minute.
const READ_TIMEOUT: Duration = Duration::from_secs(90);

/// The value of an offset record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KafkaOffsetEntry {
    /// Epoch of the lease under which the stream is written.
    pub(crate) epoch: u64,
    /// The last sequence number written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last: Option<u64>,
    /// The source position after it, Base64-encoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) position: Option<String>,
}

impl KafkaOffsetEntry {
    pub(crate) fn new(epoch: u64, last: Option<u64>, position: Option<&Position>) -> Self {
        let position = position.map(|position| BASE64_STANDARD.encode(position.to_bytes()));
        Self {
            epoch,
            last,
            position,
        }
    }

    /// Encodes the entry as a record.
    pub(crate) fn to_record(
        &self,
        cx: &SinkContext,
        stream: &str,
    ) -> Result<OutgoingKafkaRecord, ConnectorError> {
        let json = |result: Result<Vec<u8>, serde_json::Error>| {
            result.map_err(|error| ConnectorError::new(ErrorKind::Internal, error.to_string()))
        };
        let key = json(serde_json::to_vec(&(&*cx.workflow, &*cx.sink, stream)))?;
        Ok(OutgoingKafkaRecord {
            key: Some(key.into()),
            value: Some(json(serde_json::to_vec(self))?.into()),
            headers: Vec::new(),
            timestamp: None,
        })
    }
}

/// The offset entries of one sink, by stream.
#[derive(Debug, Default)]
pub(crate) struct KafkaOffsetEntries(BTreeMap<String, KafkaOffsetEntry>);

impl KafkaOffsetEntries {
    /// Reads the entries, including uncommitted ones if `isolation` allows. Creates the topic if it
    /// does not exist.
    pub(crate) async fn read(
        kafka: &Kafka,
        topic: &str,
        cx: &SinkContext,
        isolation: IsolationLevel,
    ) -> Result<Self, ConnectorError> {
        let read = async {
            let end = end_offset(kafka, topic).await?;
            let mut entries = Self::default();
            if end > 0 {
                let consumer = consumer(kafka, topic, isolation).await?;
                entries.fill(&consumer, topic, cx, end).await?;
                let result = consumer.close().await;
                result.map_err(|error| connector_error(&error))?;
            }
            Ok(entries)
        };
        tokio::time::timeout(READ_TIMEOUT, read)
            .await
            .map_err(|_| {
                let message = format!("timed out reading the offset topic `{topic}`");
                ConnectorError::new(ErrorKind::Unavailable, message).with_remedy(
                    "run `kafka-transactions.sh find-hanging` to look for a hanging transaction",
                )
            })?
    }

    async fn fill(
        &mut self,
        consumer: &Consumer,
        topic: &str,
        cx: &SinkContext,
        end: i64,
    ) -> Result<(), ConnectorError> {
        while consumer
            .position(topic, 0)
            .await
            .is_none_or(|position| position < end)
        {
            let records = consumer.poll(Duration::from_millis(100)).await;
            for record in records.map_err(|error| connector_error(&error))? {
                self.apply_record(cx, record.key.as_deref(), record.value.as_deref())?;
            }
        }
        Ok(())
    }

    fn apply_record(
        &mut self,
        cx: &SinkContext,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<(), ConnectorError> {
        let key = serde_json::from_slice::<(String, String, String)>(key.unwrap_or_default());
        let Ok((workflow, sink, stream)) = key else {
            return Ok(());
        };
        if *workflow != *cx.workflow || *sink != *cx.sink {
            return Ok(());
        }
        let Some(value) = value else {
            self.0.remove(&stream);
            return Ok(());
        };
        let entry = serde_json::from_slice(value)
            .map_err(|error| corrupt_record_error().with_source(error))?;
        self.0.insert(stream, entry);
        Ok(())
    }

    /// I5: rejects an owner whose lease has passed to another.
    pub(crate) fn check_epoch(&self, cx: &SinkContext) -> Result<(), ConnectorError> {
        for stream in ["", &*cx.stream] {
            let stored_epoch = self.get(stream).map_or(0, |entry| entry.epoch);
            if stored_epoch > cx.epoch {
                return Err(fenced(stream, stored_epoch, cx.epoch));
            }
        }
        Ok(())
    }

    pub(crate) fn get(&self, stream: &str) -> Option<&KafkaOffsetEntry> {
        self.0.get(stream)
    }

    /// Returns the streams, other than our own, that were last written under an earlier lease.
    pub(crate) fn stale_streams<'a>(
        &'a self,
        own_stream: &'a str,
        epoch: u64,
    ) -> impl Iterator<Item = &'a str> + 'a {
        let entries = self.0.iter().filter(move |(stream, entry)| {
            !stream.is_empty() && *stream != own_stream && entry.epoch < epoch
        });
        entries.map(|(stream, _)| &**stream)
    }

    /// Returns the committed offset of each stream.
    pub(crate) fn committed(&self) -> Result<Vec<CommittedOffset>, ConnectorError> {
        let mut committed = Vec::new();
        for (stream, entry) in self.0.iter().filter(|(stream, _)| !stream.is_empty()) {
            let Some(last) = entry.last else { continue };
            // An undecodable position is `Corrupt`; it is never treated as absent.
            let position = match &entry.position {
                Some(text) => {
                    let bytes = BASE64_STANDARD.decode(text);
                    let bytes = bytes.map_err(|error| corrupt_record_error().with_source(error))?;
                    Some(Position::from_bytes(&Bytes::from(bytes))?)
                }
                None => None,
            };
            committed.push(CommittedOffset {
                stream: Text::from(&**stream),
                epoch: entry.epoch,
                last,
                position,
            });
        }
        Ok(committed)
    }
}

async fn consumer(
    kafka: &Kafka,
    topic: &str,
    isolation: IsolationLevel,
) -> Result<Consumer, ConnectorError> {
    let convert_error = |error: KrafkaError| connector_error(&error);
    let consumer = kafka
        .consumer_without_group()
        .isolation_level(isolation)
        .auto_offset_reset(AutoOffsetReset::Earliest)
        .fetch_max_wait(Duration::from_millis(50))
        .metrics_push(false)
        .build()
        .await
        .map_err(convert_error)?;
    consumer
        .assign(topic, vec![0])
        .await
        .map_err(convert_error)?;
    Ok(consumer)
}

fn corrupt_record_error() -> ConnectorError {
    let message = "the offset topic contains a record that cannot be decoded";
    ConnectorError::new(ErrorKind::Corrupt, message)
}

/// Returns the end offset of the topic, including uncommitted records.
async fn end_offset(kafka: &Kafka, topic: &str) -> Result<i64, ConnectorError> {
    let mut created = false;
    loop {
        match scanner::high_watermark(kafka, topic).await {
            Err(error) if is_missing(&error) => {
                if !created {
                    create_offset_topic(kafka, topic).await?;
                    created = true;
                }
                // A new topic takes a moment to propagate to all brokers.
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            end => return end.map_err(|error| connector_error(&error)),
        }
    }
}

fn is_missing(error: &KrafkaError) -> bool {
    match error {
        KrafkaError::UnknownTopic { .. } => true,
        KrafkaError::Broker { code, .. } => matches!(
            code,
            ErrorCode::UnknownTopicOrPartition | ErrorCode::LeaderNotAvailable
        ),
        _ => false,
    }
}

/// Settings for the offset topic, best first. Small segments are compacted early, which keeps reads
/// fast, but hosted clusters restrict them: Confluent Cloud requires segments of at least 50 MiB and
/// does not allow the ratio to be set.
const OFFSET_TOPIC_TUNINGS: [&[(&str, &str)]; 3] = [
    &[
        ("segment.bytes", "16777216"),
        ("min.cleanable.dirty.ratio", "0.1"),
    ],
    &[("segment.bytes", "52428800")],
    &[],
];

async fn create_offset_topic(kafka: &Kafka, name: &str) -> Result<(), ConnectorError> {
    let mut result = Ok(());
    for tuning in OFFSET_TOPIC_TUNINGS {
        // Use the cluster's default replication factor.
        let topic = NewTopic::new(name, 1, -1).map_err(|error| connector_error(&error))?;
        let settings = [("cleanup.policy", "compact")].iter().chain(tuning);
        let topic = settings.fold(topic, |topic, (key, value)| topic.with_config(*key, *value));
        result = try_create_topic(kafka, topic).await;
        let is_refused = matches!(
            result,
            Err(KrafkaError::Broker {
                code: ErrorCode::PolicyViolation | ErrorCode::InvalidConfig,
                ..
            })
        );
        if !is_refused {
            break;
        }
    }
    result.map_err(|error| {
        let hint = format!(
            "kafka-topics.sh --create --topic {name} --partitions 1 --config cleanup.policy=compact"
        );
        let message = format!("cannot create the offset topic `{name}`: {error}");
        connector_error(&error).reworded(message).with_remedy(hint)
    })
}
