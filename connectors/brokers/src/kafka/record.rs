//! Conversion between messages and Kafka records.

use bytes::Bytes;
use hermod_sdk::{Message, Operation, OutputFormat, Payload, Text};
use krafka::ConsumerRecord;

/// Metadata key that lists the headers with a null value, as comma-separated 0-based indices. It is
/// needed because message headers always have a value.
pub(crate) const NULL_HEADERS: &str = "kafka_null_headers";

/// A record to produce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OutgoingKafkaRecord {
    pub(crate) key: Option<Bytes>,
    /// `None` is a tombstone.
    pub(crate) value: Option<Bytes>,
    pub(crate) headers: Vec<(String, Option<Bytes>)>,
    /// Milliseconds since the Unix epoch. Defaults to the time of writing.
    pub(crate) timestamp: Option<i64>,
}

impl OutgoingKafkaRecord {
    pub(crate) fn from_message(message: &Message, format: OutputFormat) -> Self {
        let is_tombstone = format == OutputFormat::Payload && message.payload.is_absent();
        let null_headers = message.metadata.get(NULL_HEADERS);
        let null_headers: Vec<usize> = null_headers.map_or_else(Vec::new, |indices| {
            indices
                .split(',')
                .filter_map(|index| index.parse().ok())
                .collect()
        });
        let headers = message.headers().iter().enumerate();
        Self {
            key: message.key.clone(),
            value: (!is_tombstone).then(|| format.body(message)),
            headers: headers
                .map(|(index, (name, value))| {
                    let is_null = value.is_empty() && null_headers.contains(&index);
                    (name.to_string(), (!is_null).then(|| value.clone()))
                })
                .collect(),
            timestamp: message.event_time_ms.filter(|time| *time >= 0),
        }
    }

    /// Returns the uncompressed size of a batch containing only this record, which is what a
    /// topic's size limit applies to.
    ///
    /// Source: `DefaultRecordBatch.java` and `DefaultRecord.java` of Apache Kafka 4.4.
    pub(crate) fn size(&self) -> usize {
        const BATCH_HEADER_BYTES: usize = 61;
        let field_size = |bytes: Option<usize>| match bytes {
            Some(length) => varint_len(length) + length,
            None => 1,
        };
        let header_sizes = self.headers.iter().map(|(name, value)| {
            field_size(Some(name.len())) + field_size(value.as_ref().map(Bytes::len))
        });
        // One byte each for the attributes and for the timestamp and offset deltas, which are zero.
        let body_size = 3
            + field_size(self.key.as_ref().map(Bytes::len))
            + field_size(self.value.as_ref().map(Bytes::len))
            + varint_len(self.headers.len())
            + header_sizes.sum::<usize>();
        BATCH_HEADER_BYTES + varint_len(body_size) + body_size
    }
}

/// Returns the length of a number as a varint. Zigzag encoding doubles the value.
fn varint_len(number: usize) -> usize {
    let bits = 64 - (2 * number as u64).leading_zeros() as usize;
    bits.div_ceil(7).max(1)
}

/// Estimates the size of a record as a message.
pub(crate) fn estimated_message_size(record: &ConsumerRecord) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter();
    let headers: usize = headers
        .map(|(name, value)| name.len() + length(value) + 8)
        .sum();
    128 + record.topic.len() + length(&record.key) + length(&record.value) + headers
}

/// Converts a record to a message. The ID is the record's topic, partition and offset, which never
/// change.
pub(crate) fn record_to_message(record: ConsumerRecord) -> Message {
    let id = format!("{}/{}/{}", record.topic, record.partition, record.offset);
    let is_tombstone = record.value.is_none();
    let payload = record.value.map_or_else(Payload::absent, Payload::from);
    let mut message = Message::new(id, payload).with_table(Text::from(&*record.topic));
    if is_tombstone {
        message.operation = Operation::Delete;
    }
    message.key = record.key;
    message.event_time_ms = (record.timestamp >= 0).then_some(record.timestamp);
    let mut null_headers = String::new();
    for (index, (name, value)) in record.headers.into_iter().enumerate() {
        if value.is_none() {
            let comma = if null_headers.is_empty() { "" } else { "," };
            null_headers.push_str(&format!("{comma}{index}"));
        }
        message = message.with_header(name, value.unwrap_or_default());
    }
    if !null_headers.is_empty() {
        message.metadata.set(NULL_HEADERS, null_headers);
    }
    message
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Payload;

    use super::*;

    #[test]
    fn preserves_tombstones_and_null_headers() {
        let mut message = Message::new("1", "")
            .with_header("a", vec![0xff])
            .with_header("a", vec![])
            .with_header("a", vec![]);
        message.metadata.set(NULL_HEADERS, "1");
        let record = OutgoingKafkaRecord::from_message(&message, OutputFormat::Payload);
        assert_eq!(record.value, Some(Bytes::new()));
        let values: Vec<Option<usize>> = record
            .headers
            .iter()
            .map(|(_, value)| value.as_ref().map(Bytes::len))
            .collect();
        assert_eq!(values, [Some(1), None, Some(0)]);
        message.payload = Payload::absent();
        assert_eq!(
            OutgoingKafkaRecord::from_message(&message, OutputFormat::Payload).value,
            None
        );
        assert!(
            OutgoingKafkaRecord::from_message(&message, OutputFormat::Json)
                .value
                .is_some()
        );
    }

    #[test]
    fn varint_length_matches_kafka() {
        for (number, bytes) in [(0, 1), (63, 1), (64, 2), (8191, 2), (8192, 3)] {
            assert_eq!(varint_len(number), bytes, "{number}");
        }
    }
}
