//! The position of the `http` source.

use std::{collections::HashMap, sync::Arc};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{TypedPosition, fingerprint};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

/// The position of an `http` source: the state committed by completed polls, and the progress of
/// the current one.
///
/// An interrupted poll is repeated. Records it had emitted are skipped if the service returns them
/// in the same order, and are delivered again otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HttpPosition {
    /// The poll counter.
    #[serde(rename = "look")]
    pub(crate) poll_number: u64,
    /// Number of records that this poll has emitted.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[serde(rename = "given")]
    pub(crate) emitted: u64,
    /// An order-sensitive fingerprint of those records.
    #[serde(default, skip_serializing_if = "is_zero")]
    #[serde(rename = "sum")]
    pub(crate) emitted_fingerprint: u64,
    /// Start time of the last committed poll, in milliseconds since the Unix epoch.
    #[serde(default)]
    #[serde(rename = "looked_ms")]
    pub(crate) last_poll_ms: i64,
    /// The highest value of the change-tracking field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "mark")]
    pub(crate) watermark: Option<String>,
    /// Records that were read and may be returned again.
    #[serde(default, skip_serializing_if = "is_empty")]
    #[serde(rename = "known")]
    pub(crate) seen: Arc<SeenRecords>,
    /// The cache validators of the last response that was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "state")]
    pub(crate) validators: Option<CacheValidators>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde requires this signature"
)]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

fn is_empty(seen: &Arc<SeenRecords>) -> bool {
    seen.0.is_empty()
}

/// The cache validators of a response, used to make the next request conditional.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CacheValidators {
    /// Fingerprint of the request, because validators apply to one URL only.
    pub(crate) request: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) etag: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last_modified: Option<String>,
}

impl HttpPosition {
    /// Returns the position after one more record of this poll.
    pub(crate) fn after_record(&self, record: u64) -> Self {
        Self {
            emitted: self.emitted + 1,
            emitted_fingerprint: chain_fingerprint(self.emitted_fingerprint, record),
            ..self.clone()
        }
    }

    /// Returns the start position of a poll that emits all of this poll's records again.
    pub(crate) fn restarted(&self) -> Self {
        Self {
            poll_number: self.poll_number + 1,
            emitted: 0,
            emitted_fingerprint: 0,
            ..self.clone()
        }
    }
}

/// Folds a record into an order-sensitive fingerprint.
pub(crate) fn chain_fingerprint(previous: u64, record: u64) -> u64 {
    let bytes = [previous.to_le_bytes(), record.to_le_bytes()].concat();
    fingerprint(&bytes)
}

impl TypedPosition for HttpPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        (self.poll_number, self.emitted) >= (other.poll_number, other.emitted)
    }
}

/// Sorted record fingerprints.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SeenRecords(Vec<u64>);

impl SeenRecords {
    /// Maximum number of fingerprints in a position, which is written with every batch (I9).
    pub(crate) const CAPACITY: usize = 200_000;

    /// Keeps the records with the highest values. Also returns whether any were dropped.
    pub(crate) fn from_latest(records: &HashMap<u64, i128>) -> (Self, bool) {
        let is_truncated = records.len() > Self::CAPACITY;
        let mut fingerprints: Vec<u64> = if is_truncated {
            let mut by_value: Vec<_> = records
                .iter()
                .map(|(record, value)| (*value, *record))
                .collect();
            by_value.sort_unstable_by(|a, b| b.cmp(a));
            by_value.truncate(Self::CAPACITY);
            by_value.into_iter().map(|(_, record)| record).collect()
        } else {
            records.keys().copied().collect()
        };
        fingerprints.sort_unstable();
        (Self(fingerprints), is_truncated)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = u64> {
        self.0.iter().copied()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }
}

impl Serialize for SeenRecords {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let bytes: Vec<u8> = self
            .0
            .iter()
            .flat_map(|fingerprint| fingerprint.to_le_bytes())
            .collect();
        serializer.serialize_str(&BASE64_STANDARD.encode(bytes))
    }
}

impl<'de> Deserialize<'de> for SeenRecords {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let bytes = BASE64_STANDARD.decode(text).map_err(D::Error::custom)?;
        let (chunks, rest) = bytes.as_chunks::<8>();
        if !rest.is_empty() {
            return Err(D::Error::custom("the list of seen records is truncated"));
        }
        Ok(Self(
            chunks
                .iter()
                .map(|chunk| u64::from_le_bytes(*chunk))
                .collect(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_round_trips_through_json() {
        let records = HashMap::from([(u64::MAX, 1), (0, 2), (7, 3)]);
        let (seen, is_truncated) = SeenRecords::from_latest(&records);
        assert!(!is_truncated);
        let position = HttpPosition {
            poll_number: 3,
            watermark: Some("2026-12-20T10:00:00Z".to_owned()),
            seen: Arc::new(seen),
            ..HttpPosition::default()
        };
        let advanced = position.after_record(5).after_record(6);
        let text = serde_json::to_string(&advanced).unwrap();
        assert_eq!(
            serde_json::from_str::<HttpPosition>(&text).unwrap(),
            advanced
        );
        assert!(advanced.covers(&position) && !position.covers(&advanced));
        assert!(advanced.restarted().covers(&advanced));
        assert!(
            serde_json::from_str::<HttpPosition>(&text.replace("known\":\"", "known\":\"AAAA"))
                .is_err()
        );
    }

    #[test]
    fn i9_keeps_latest_seen_records_over_capacity() {
        let records = (0..SeenRecords::CAPACITY as u64 + 5).map(|index| (index, i128::from(index)));
        let (seen, is_truncated) = SeenRecords::from_latest(&records.collect());
        assert!(is_truncated);
        assert_eq!(
            (seen.len(), seen.iter().next()),
            (SeenRecords::CAPACITY, Some(5))
        );
    }
}
