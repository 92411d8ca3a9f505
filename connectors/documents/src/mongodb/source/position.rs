//! The source position: after a snapshot document, or after a change event.

use bson::{Bson, Document, RawDocumentBuf, raw::RawBsonRef};
use hermod_sdk::{ConnectorError, ErrorKind, TypedPosition};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// A position in a collection's snapshot or change stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MongodbPosition {
    /// The change stream resume token, as Extended JSON. After a snapshot, streaming starts from
    /// this token.
    pub(crate) token: Map<String, Value>,
    /// When the source was first opened, in milliseconds since the Unix epoch. Positions with
    /// different values are not comparable.
    #[serde(rename = "since")]
    pub(crate) started_ms: i64,
    /// The number of changes since streaming started, or of snapshot documents since the source was
    /// last opened.
    pub(crate) number: u64,
    /// Present during the snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "copied")]
    pub(crate) snapshot: Option<MongodbSnapshotCursor>,
}

/// The progress of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MongodbSnapshotCursor {
    /// ID of the last document as Extended JSON; `None` before the first one.
    pub(crate) id: Option<Value>,
    /// When the source instance that read the document was opened, in milliseconds since the Unix
    /// epoch.
    #[serde(rename = "opened")]
    pub(crate) opened_ms: i64,
}

impl TypedPosition for MongodbPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        if self.started_ms != other.started_ms {
            return false;
        }
        match (&self.snapshot, &other.snapshot) {
            (None, Some(_)) => true,
            (Some(_), None) => false,
            (None, None) => self.number >= other.number,
            // Counts from different opens are not comparable, because documents are added and
            // removed in between.
            (Some(ours), Some(theirs)) => {
                ours.opened_ms == theirs.opened_ms && self.number >= other.number
            }
        }
    }
}

/// Encodes a resume token losslessly as JSON.
pub(crate) fn encode_token(token: &RawDocumentBuf) -> Result<Map<String, Value>, ConnectorError> {
    let document = Document::try_from(token).map_err(invalid_token_error)?;
    match Bson::Document(document).into_canonical_extjson() {
        Value::Object(fields) => Ok(fields),
        _ => Ok(Map::new()),
    }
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
    /// Returns the time of the change that the position follows, for display only.
    ///
    /// Source: the MongoDB driver specification "Change Streams" declares the token opaque, but it
    /// starts with the timestamp as encoded by the server's `key_string`.
    pub(crate) fn time(&self) -> Option<Timestamp> {
        let text = self.token.get("_data")?.as_str()?;
        let seconds = text.strip_prefix("82")?.get(..8)?;
        let seconds = i64::from_str_radix(seconds, 16).ok()?;
        Timestamp::from_second(seconds).ok()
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
                id: None,
                opened_ms,
            }),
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
