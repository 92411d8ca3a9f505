//! Checks that the next offsets to read still exist on the cluster.

use hermod_sdk::ConnectorError;
use krafka::{
    Kafka,
    admin::{ListOffsetsOptions, OffsetSpec, TopicPartition},
};

use super::position::KafkaPartitionKey;
use crate::kafka::error::connector_error;

/// A partition whose next record no longer exists.
pub(crate) struct PartitionGap {
    pub(crate) partition: KafkaPartitionKey,
    /// Offset of the oldest available record.
    pub(crate) oldest: i64,
    /// Description of the missing records.
    pub(crate) description: String,
}

/// Returns the partitions whose next record no longer exists.
pub(crate) async fn find_gaps(
    kafka: &Kafka,
    partitions: &[(KafkaPartitionKey, i64)],
) -> Result<Vec<PartitionGap>, ConnectorError> {
    let admin = kafka.admin();
    let name = |(topic, partition): &KafkaPartitionKey| TopicPartition::new(&**topic, *partition);
    let list = async |spec: OffsetSpec| {
        let specs = partitions.iter().map(|(key, _)| (name(key), spec));
        let listed = admin.list_offsets(specs.collect::<Vec<_>>(), ListOffsetsOptions::default());
        listed.await.map_err(|error| connector_error(&error))
    };
    let (mut oldest, mut ends) = (
        list(OffsetSpec::Earliest).await?,
        list(OffsetSpec::Latest).await?,
    );
    let mut gaps = Vec::new();
    for (key, next) in partitions {
        let (Some(oldest), Some(end)) = (oldest.remove(&name(key)), ends.remove(&name(key))) else {
            continue;
        };
        let oldest = oldest.map_err(|error| connector_error(&error))?.offset;
        let end = end.map_err(|error| connector_error(&error))?.offset;
        let (topic, partition) = key;
        let text = if *next < oldest {
            let count = oldest - next;
            format!(
                "`{topic}/{partition}` now starts at offset {oldest}; {count} unread records \
                 from offset {next} on were deleted"
            )
        } else if *next > end {
            format!(
                "`{topic}/{partition}` ends at offset {end} but was read up to {next}, so it has lost records"
            )
        } else {
            continue;
        };
        gaps.push(PartitionGap {
            partition: key.clone(),
            oldest,
            description: text,
        });
    }
    Ok(gaps)
}
