//! The source position: after a snapshot document, or after a change event.

use std::cmp::Ordering;

use bson::{Bson, Document, RawDocument, RawDocumentBuf, raw::RawBsonRef};
use hermod_sdk::{ConnectorError, ErrorKind, TypedPosition};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{history::DeploymentIdentity, scope::ScopeSettings};

/// I9: maximum number of stale collections. Beyond it, the oldest are forgotten.
const STALE_MAX: usize = 1000;

/// Maximum number of collection names in a position that is attached to every message.
const COMPACT_NAMES_MAX: usize = 16;

/// A position in a snapshot or in the change stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MongodbPosition {
    /// The change stream resume token, as Extended JSON. After a snapshot, streaming starts from
    /// this token.
    token: Map<String, Value>,
    /// When the source was first opened, in milliseconds since the Unix epoch. Positions with
    /// different values are not comparable.
    #[serde(rename = "since")]
    pub(crate) started_ms: i64,
    /// Counts messages, to order those that have the same token.
    pub(crate) number: u64,
    /// Present during a snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "copied")]
    pub(crate) snapshot: Option<MongodbSnapshotCursor>,
    /// When the latest snapshot began, which identifies it. Zero for the initial one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) round: i64,
    /// What was being captured. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) scope: Option<ScopeSettings>,
    /// Whether the token comes from a stream with other events, so that only its time can be used.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) has_foreign_token: bool,
    /// The collections that were dropped, renamed or removed from the scope. Their copies are
    /// truncated if they come back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) stale: Vec<String>,
    /// The collections that were replaced as a whole and have not been snapshotted since.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) replaced: Vec<String>,
    /// The deployment that issued the token. Earlier releases did not store it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) deployment: DeploymentIdentity,
    /// The cluster time of the latest change that was read, as seconds and increment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last_change: Option<(u32, u32)>,
    /// Whether no further event has the token's time, as the events of a transaction do.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) is_drained: bool,
}

/// Where a change stream starts.
pub(super) enum StreamStart {
    Now,
    After(RawDocumentBuf),
    /// For a token that another stream has issued, whose event this one may not contain.
    At(bson::Timestamp),
}

/// The progress of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MongodbSnapshotCursor {
    /// ID of the last document as Extended JSON; `None` before the collection's first one.
    pub(crate) id: Option<Value>,
    /// When the snapshot was last started or resumed, in milliseconds since the Unix epoch.
    #[serde(rename = "opened")]
    pub(crate) opened_ms: i64,
    /// The collection being read. Those that sort before it are done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) collection: Option<String>,
    /// The collections to read. If empty, all are read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) only: Vec<String>,
    /// Leaves out what this earlier scope has captured, if the rest is too much for `only`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) except: Option<ScopeSettings>,
    /// Whether the copies of each collection are truncated first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) truncates: bool,
}

/// I9: returns whether a position, which is limited to 64 KiB, has room for these names.
pub(super) fn can_list(collections: &[String]) -> bool {
    collections.iter().map(|name| name.len() + 3).sum::<usize>() <= 60 << 10
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl TypedPosition for MongodbPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        if self.started_ms != other.started_ms {
            return false;
        }
        // Source: "Resume Tokens" in the MongoDB manual says that they sort as their events do.
        let tokens = self.token_text().zip(other.token_text());
        let order = tokens.map(|(ours, theirs)| ours.cmp(theirs));
        match (&self.snapshot, &other.snapshot, order) {
            (None, Some(_), _) => self.round == other.round || other.round == 0,
            // Counts from different opens are not comparable, because documents are added and
            // removed in between.
            (Some(ours), Some(theirs), _) if self.round == other.round => {
                ours.opened_ms == theirs.opened_ms && self.number >= other.number
            }
            (Some(_), Some(_), _) => other.round == 0,
            (Some(_), None, _) if self.round == other.round => false,
            (_, None, Some(Ordering::Equal) | None) => self.number >= other.number,
            (_, None, Some(order)) => order.is_gt(),
        }
    }
}

/// Encodes a resume token losslessly as JSON.
pub(crate) fn encode_token(token: &RawDocument) -> Result<Map<String, Value>, ConnectorError> {
    let document = Document::try_from(token).map_err(invalid_token_error)?;
    match Bson::Document(document).into_canonical_extjson() {
        Value::Object(fields) => Ok(fields),
        _ => Ok(Map::new()),
    }
}

/// Returns the cluster time of a resume token.
pub(crate) fn token_time(token: &RawDocument) -> Option<bson::Timestamp> {
    parse_token_time(token.get_str("_data").ok()?)
}

/// A token starts with its time, as encoded by the server's `key_string`.
fn parse_token_time(text: &str) -> Option<bson::Timestamp> {
    let digits = text.strip_prefix("82")?;
    Some(bson::Timestamp {
        time: u32::from_str_radix(digits.get(0..8)?, 16).ok()?,
        increment: u32::from_str_radix(digits.get(8..16)?, 16).ok()?,
    })
}

pub(crate) fn encode_id(id: RawBsonRef<'_>) -> Result<Value, ConnectorError> {
    let id = Bson::try_from(id).map_err(invalid_token_error)?;
    Ok(id.into_canonical_extjson())
}

/// Decodes a stored value.
pub(crate) fn decode_value(stored: &Value) -> Result<Bson, ConnectorError> {
    Bson::try_from(stored.clone()).map_err(|error| {
        ConnectorError::new(
            ErrorKind::Corrupt,
            "the stored position is not valid MongoDB Extended JSON",
        )
        .with_source(error)
    })
}

fn invalid_token_error(error: bson::error::Error) -> ConnectorError {
    let message = "cannot decode the resume token";
    ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
}

impl MongodbPosition {
    pub(crate) fn new(started_ms: i64) -> Self {
        Self {
            started_ms,
            ..Self::default()
        }
    }

    pub(crate) fn set_token(&mut self, token: Map<String, Value>) {
        (self.token, self.has_foreign_token) = (token, false);
    }

    fn token_text(&self) -> Option<&str> {
        self.token.get("_data")?.as_str()
    }

    /// Returns whether a token is later than this position, or cannot be compared with it.
    pub(crate) fn precedes(&self, token: &RawDocument) -> bool {
        let tokens = self.token_text().zip(token.get_str("_data").ok());
        tokens.is_none_or(|(ours, theirs)| ours < theirs)
    }

    pub(super) fn stream_start(&self) -> Result<StreamStart, ConnectorError> {
        if let Some(time) = self.timestamp().filter(|_| self.has_foreign_token) {
            return Ok(StreamStart::At(time));
        }
        let token = match decode_value(&self.token.clone().into())? {
            Bson::Document(token) => RawDocumentBuf::try_from(token).ok(),
            _ => None,
        };
        let token = token.filter(|token| !token.is_empty());
        token.map(StreamStart::After).ok_or_else(|| {
            ConnectorError::new(
                ErrorKind::Corrupt,
                "the stored position has no resume token",
            )
        })
    }

    /// Returns whether the position has a token, which `snapshot: only` does not take.
    pub(crate) fn has_token(&self) -> bool {
        !self.token.is_empty()
    }

    /// Returns the cluster time of the token.
    pub(crate) fn timestamp(&self) -> Option<bson::Timestamp> {
        parse_token_time(self.token_text()?)
    }

    /// Records that the change with this token has been read.
    pub(crate) fn record_change(&mut self, token: &RawDocument) {
        self.last_change = token_time(token).map(|at| (at.time, at.increment));
    }

    /// Returns whether everything up to a cluster time has been read.
    pub(crate) fn has_reached(&self, time: bson::Timestamp) -> bool {
        self.snapshot.is_none()
            && self
                .timestamp()
                .is_some_and(|own| own > time || (own == time && self.is_drained))
    }

    /// Returns the time of the change that the position follows.
    pub(crate) fn time(&self) -> Option<Timestamp> {
        Timestamp::from_second(self.timestamp()?.time.into()).ok()
    }

    pub(crate) fn mark_stale(&mut self, collection: &str) {
        self.replaced.retain(|name| name != collection);
        self.stale.retain(|name| name != collection);
        self.stale.push(collection.to_owned());
        self.stale
            .drain(..self.stale.len().saturating_sub(STALE_MAX));
    }

    pub(crate) fn mark_replaced(&mut self, collection: &str) {
        self.stale.retain(|name| name != collection);
        self.replaced.retain(|name| name != collection);
        self.replaced.push(collection.to_owned());
    }

    pub(crate) fn is_compact(&self) -> bool {
        let only = self.snapshot.as_ref().map_or(0, |cursor| cursor.only.len());
        let scope = self.scope.as_ref().map_or(0, ScopeSettings::pattern_count);
        only + scope + self.stale.len() + self.replaced.len() <= COMPACT_NAMES_MAX
    }
}

#[cfg(test)]
mod tests {
    use bson::{oid::ObjectId, rawdoc};

    use super::*;

    fn position(number: u64, snapshot_opened_ms: Option<i64>) -> MongodbPosition {
        let token = rawdoc! {"_data": "8265A1B2C3000000012B0229296E04"};
        MongodbPosition {
            token: encode_token(&token).unwrap(),
            started_ms: 7,
            number,
            snapshot: snapshot_opened_ms.map(|opened_ms| MongodbSnapshotCursor {
                opened_ms,
                ..MongodbSnapshotCursor::default()
            }),
            ..MongodbPosition::default()
        }
    }

    #[test]
    fn changes_cover_snapshot_and_separate_opens_are_incomparable() {
        assert!(
            position(2, None).covers(&position(1, None))
                && !position(1, None).covers(&position(2, None))
        );
        assert!(
            position(0, None).covers(&position(9, Some(1)))
                && !position(9, Some(1)).covers(&position(0, None))
        );
        assert!(position(2, Some(1)).covers(&position(1, Some(1))));
        assert!(!position(2, Some(2)).covers(&position(1, Some(1))));
        let mut other = position(1, None);
        other.started_ms = 8;
        assert!(!position(2, None).covers(&other));
    }

    #[test]
    fn i12_later_snapshot_covers_only_the_changes_before_it() {
        let at = |increment: u8, round, snapshot| {
            let mut position = position(1, snapshot);
            let token = rawdoc! {"_data": format!("8265A1B2C3000000{increment:02X}")};
            position.set_token(encode_token(&token).unwrap());
            position.round = round;
            position
        };
        let snapshot = at(5, 9, Some(9));
        assert!(snapshot.covers(&at(4, 0, None)) && !snapshot.covers(&at(6, 0, None)));
        assert!(!at(6, 0, None).covers(&snapshot) && at(6, 9, None).covers(&snapshot));
    }

    #[test]
    fn ids_and_tokens_round_trip() {
        let id = ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap();
        for id in [
            Bson::Int64(5),
            Bson::Int32(5),
            Bson::ObjectId(id),
            Bson::Double(1.5),
        ] {
            let raw = bson::raw::RawBson::try_from(id.clone()).unwrap();
            assert_eq!(
                decode_value(&encode_id(raw.as_raw_bson_ref()).unwrap()).unwrap(),
                id
            );
        }
        let time = position(1, None).time().unwrap().to_string();
        assert_eq!(time, "2024-01-12T21:44:35Z");
    }
}
