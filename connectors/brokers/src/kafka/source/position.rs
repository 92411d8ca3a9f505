//! Per-partition source positions.

use std::{collections::BTreeMap, sync::Arc};

use hermod_sdk::{Position, PositionError, TypedPosition};
use serde::{Deserialize, Serialize};

/// A topic name and partition number.
pub(crate) type KafkaPartitionKey = (Arc<str>, i32);

/// The offset at which a partition resumes. The source has no overall position, only one part per
/// partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct KafkaOffset {
    /// Offset of the next record.
    pub next: i64,
    /// The topic ID, which changes if the topic is recreated under the same name.
    pub topic: String,
}

impl KafkaOffset {
    /// Creates the position for a partition of the topic with the given ID.
    pub fn new(next: i64, topic: impl Into<String>) -> Self {
        Self {
            next,
            topic: topic.into(),
        }
    }
}

impl TypedPosition for KafkaOffset {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.topic == other.topic && self.next >= other.next
    }
}

pub(crate) fn part_name((topic, partition): &KafkaPartitionKey) -> String {
    format!("{topic}/{partition}")
}

/// Decodes the per-partition parts of a stored position.
pub(crate) fn decode(
    position: &Position,
) -> Result<BTreeMap<KafkaPartitionKey, KafkaOffset>, PositionError> {
    if !position.is_partitioned() {
        // Not a Kafka position. Decode it anyway to get an error that describes what it is.
        position.decode::<KafkaOffset>()?;
    }
    let mut parts = BTreeMap::new();
    for name in position.parts() {
        let key = name.rsplit_once('/').and_then(|(topic, partition)| {
            Some((Arc::from(topic), partition.parse::<i32>().ok()?))
        });
        if let (Some(key), Some(part)) = (key, position.part(name)) {
            parts.insert(key, part.decode()?);
        }
    }
    Ok(parts)
}
