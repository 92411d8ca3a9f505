//! Compares, orders and finds document IDs.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bson::{
    Binary, DateTime, RawDocumentBuf,
    raw::{RawBson, RawBsonRef, cstr},
    rawdoc,
    spec::BinarySubtype,
};
use hermod_sdk::{parse_json, temporal};
use serde_json::Value;

use super::value::{object_id, to_bson};

/// Returns a key that is equal for IDs the server treats as equal, such as numbers of different
/// types with the same value.
pub(crate) fn canonical_id(id: RawBsonRef<'_>) -> Vec<u8> {
    let mut key = RawDocumentBuf::new();
    match id {
        RawBsonRef::Int32(number) => key.append(cstr!(""), i64::from(number)),
        RawBsonRef::Double(number) if number.fract() == 0.0 && number.abs() < 9e15 => {
            key.append(cstr!(""), number as i64);
        }
        id => key.append(cstr!(""), id),
    }
    key.into_bytes()
}

/// Makes a `find` command read in ID order, starting at `first` inclusively.
pub(crate) fn order_by_id(find: &mut RawDocumentBuf, first: Option<&RawBson>) {
    find.append(cstr!("sort"), rawdoc! {"_id": 1});
    find.append(cstr!("hint"), rawdoc! {"_id": 1});
    if let Some(id) = first {
        // An index bound, because a comparison would only match IDs of the same type.
        find.append(cstr!("min"), rawdoc! {"_id": id.clone()});
    }
}

/// Returns the IDs that appear as this value in a payload, the likeliest first. `subtypes` are
/// those of the collection's binary IDs.
pub(crate) fn id_candidates(value: &Value, subtypes: &[BinarySubtype]) -> Vec<RawBson> {
    let binary = |subtype, bytes| RawBson::Binary(Binary { subtype, bytes });
    let candidates = match value {
        Value::String(text) => {
            let uuid = bson::Uuid::parse_str(text).ok();
            let millis = temporal::parse_instant(text).map(|nanos| nanos.div_euclid(1_000_000));
            let millis = millis.and_then(|millis| i64::try_from(millis).ok());
            let bytes = BASE64_STANDARD.decode(text).ok();
            let extended = parse_json(text.as_bytes()).ok().filter(Value::is_object);
            let mut candidates = vec![
                object_id(text).map(RawBson::ObjectId),
                Some(text.as_str().into()),
                uuid.map(|uuid| binary(BinarySubtype::Uuid, uuid.bytes().to_vec())),
                millis.map(|millis| DateTime::from_millis(millis).into()),
                extended
                    .and_then(|value| to_bson(&value, true).ok())
                    .filter(|id| {
                        matches!(
                            id,
                            RawBson::Timestamp(_) | RawBson::MinKey | RawBson::MaxKey
                        )
                    }),
            ];
            for subtype in subtypes {
                candidates.push(bytes.clone().map(|bytes| binary(*subtype, bytes)));
            }
            candidates
        }
        Value::Number(number) => vec![
            to_bson(value, false).ok(),
            number.as_str().parse().ok().map(RawBson::Decimal128),
        ],
        _ => vec![to_bson(value, true).ok()],
    };
    candidates.into_iter().flatten().collect()
}
