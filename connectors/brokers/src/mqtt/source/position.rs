//! The source position. The broker redelivers unacknowledged messages on its own, so this is not an
//! offset in a log. It distinguishes this connection's acknowledgments from earlier ones, and
//! stored messages from new ones.

use std::ops::RangeInclusive;

use hermod_sdk::TypedPosition;
use serde::{Deserialize, Serialize};

/// The number of messages received on a connection, and the QoS 2 exchanges that the broker may
/// consider incomplete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MqttPosition {
    /// When the source connected, in milliseconds since the Unix epoch.
    pub since_ms: i64,
    /// The message's sequence number on that connection.
    pub number: u64,
    /// The session's subscriptions, and their QoS.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) topics: Vec<String>,
    #[serde(default)]
    pub(crate) qos: u8,
    /// Identifiers of QoS 2 messages that are stored but not yet released by the broker. A
    /// redelivery with one of them is a duplicate. An identifier is removed before the broker may
    /// reuse it.
    #[serde(default, skip_serializing_if = "PacketIdSet::is_empty")]
    #[serde(rename = "held")]
    pub(crate) unreleased: PacketIdSet,
}

impl TypedPosition for MqttPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        (self.since_ms, self.number) >= (other.since_ms, other.number)
    }
}

/// A set of packet identifiers, stored as ranges because most brokers assign them sequentially.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct PacketIdSet(Vec<(u16, u16)>);

impl PacketIdSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the index of the first range that ends at or after `id`.
    fn range_index(&self, id: u16) -> usize {
        self.0.partition_point(|(_, last)| *last < id)
    }

    fn range(&self, index: usize) -> Option<RangeInclusive<u16>> {
        self.0.get(index).map(|(first, last)| *first..=*last)
    }

    pub(crate) fn contains(&self, id: u16) -> bool {
        let range = self.range(self.range_index(id));
        range.is_some_and(|range| range.contains(&id))
    }

    pub(crate) fn insert(&mut self, id: u16) {
        if self.contains(id) {
            return;
        }
        let index = self.range_index(id);
        let joins_previous = index > 0 && self.0[index - 1].1 + 1 == id;
        let joins_next = self.0.get(index).is_some_and(|(first, _)| *first - 1 == id);
        match (joins_previous, joins_next) {
            (true, true) => {
                self.0[index - 1].1 = self.0[index].1;
                self.0.remove(index);
            }
            (true, false) => self.0[index - 1].1 = id,
            (false, true) => self.0[index].0 = id,
            (false, false) => self.0.insert(index, (id, id)),
        }
    }

    pub(crate) fn remove(&mut self, id: u16) {
        if !self.contains(id) {
            return;
        }
        let index = self.range_index(id);
        let (first, last) = self.0.remove(index);
        if id < last {
            self.0.insert(index, (id + 1, last));
        }
        if first < id {
            self.0.insert(index, (first, id - 1));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn packet_id_set_matches_model(
            steps in prop::collection::vec((any::<bool>(), prop_oneof![1..12_u16, 65_530..=65_535_u16]), 0..80)
        ) {
            let (mut held, mut known) = (PacketIdSet::default(), BTreeSet::new());
            for (comes, id) in steps {
                if comes {
                    held.insert(id);
                    known.insert(id);
                } else {
                    held.remove(id);
                    known.remove(&id);
                }
                let ranges = held.0.iter().flat_map(|(first, last)| *first..=*last);
                prop_assert!(ranges.eq(known.iter().copied()));
                prop_assert!(held.0.windows(2).all(|two| two[0].1 + 1 < two[1].0));
            }
        }
    }
}
