//! Converts BSON documents to JSON, and describes the field types that JSON loses.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bson::{
    Bson, Decimal128,
    raw::{RawBson, RawBsonRef, RawDocument},
    spec::BinarySubtype,
};
use hermod_sdk::{Column, ColumnKind, parse_number, temporal};
use serde_json::{Map, Number, Value};

use super::value::{EXTENDED_JSON, INT32, OBJECT_ID, binary_type_name};

/// How to encode values that have no JSON type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BsonJsonMode {
    /// As strings: an ObjectId in hexadecimal, a date as `2026-12-20T10:00:00Z`, binary data in
    /// Base64.
    Plain,
    /// As MongoDB Extended JSON: `{"$oid": "…"}`.
    Extended,
}

impl BsonJsonMode {
    pub(crate) fn new(is_extended: bool) -> Self {
        if is_extended {
            Self::Extended
        } else {
            Self::Plain
        }
    }
}

/// Appends the JSON text of a document.
pub(crate) fn write_document(
    document: &RawDocument,
    mode: BsonJsonMode,
    out: &mut Vec<u8>,
) -> Result<(), bson::error::Error> {
    out.push(b'{');
    for (index, element) in document.iter().enumerate() {
        let (name, value) = element?;
        if index > 0 {
            out.push(b',');
        }
        write_json(name.as_str(), out);
        out.push(b':');
        write_value(value, mode, out)?;
    }
    out.push(b'}');
    Ok(())
}

/// Appends the JSON text of [`value_to_json`], without building it for the common types.
pub(crate) fn write_value(
    value: RawBsonRef<'_>,
    mode: BsonJsonMode,
    out: &mut Vec<u8>,
) -> Result<(), bson::error::Error> {
    match value {
        RawBsonRef::String(text) => write_json(text, out),
        RawBsonRef::Int32(number) => write_json(&number, out),
        RawBsonRef::Int64(number) if mode == BsonJsonMode::Plain => write_json(&number, out),
        RawBsonRef::Double(number) if number.is_finite() => write_json(&number, out),
        RawBsonRef::Document(document) => write_document(document, mode, out)?,
        RawBsonRef::Array(array) => {
            out.push(b'[');
            for (index, item) in array.into_iter().enumerate() {
                if index > 0 {
                    out.push(b',');
                }
                write_value(item?, mode, out)?;
            }
            out.push(b']');
        }
        value => write_json(&value_to_json(value, mode)?, out),
    }
    Ok(())
}

fn write_json(value: &(impl serde::Serialize + ?Sized), out: &mut Vec<u8>) {
    // Writing to memory cannot fail.
    serde_json::to_writer(out, value).ok();
}

/// Converts a document to JSON.
pub(crate) fn document_to_json(
    document: &RawDocument,
    mode: BsonJsonMode,
) -> Result<Map<String, Value>, bson::error::Error> {
    let mut fields = Map::new();
    for element in document {
        let (name, value) = element?;
        fields.insert(name.as_str().to_owned(), value_to_json(value, mode)?);
    }
    Ok(fields)
}

/// Converts a value to JSON.
pub(crate) fn value_to_json(
    value: RawBsonRef<'_>,
    mode: BsonJsonMode,
) -> Result<Value, bson::error::Error> {
    Ok(match value {
        RawBsonRef::Null | RawBsonRef::Undefined => Value::Null,
        RawBsonRef::Boolean(flag) => flag.into(),
        RawBsonRef::String(text) => text.into(),
        RawBsonRef::Int32(number) => number.into(),
        RawBsonRef::Int64(number)
            if mode == BsonJsonMode::Plain || i32::try_from(number).is_err() =>
        {
            number.into()
        }
        RawBsonRef::Double(number) if number.is_finite() => {
            Number::from_f64(number).map_or(Value::Null, Value::Number)
        }
        RawBsonRef::Document(document) => document_to_json(document, mode)?.into(),
        RawBsonRef::Array(array) => {
            let items = array.into_iter().map(|item| value_to_json(item?, mode));
            items.collect::<Result<_, _>>()?
        }
        value if mode == BsonJsonMode::Extended => {
            Bson::try_from(RawBson::from(value))?.into_canonical_extjson()
        }
        RawBsonRef::Decimal128(number) => decimal(number),
        value => value_to_string(value)?.into(),
    })
}

/// Converts a decimal to a JSON number, or to a string if it is infinite or NaN.
fn decimal(number: Decimal128) -> Value {
    let text = number.to_string();
    parse_number(&text).map_or(Value::String(text), Value::Number)
}

/// Formats a value that has no JSON type as a string.
pub(crate) fn value_to_string(value: RawBsonRef<'_>) -> Result<String, bson::error::Error> {
    Ok(match value {
        RawBsonRef::ObjectId(id) => id.to_hex(),
        RawBsonRef::String(text) | RawBsonRef::Symbol(text) | RawBsonRef::JavaScriptCode(text) => {
            text.to_owned()
        }
        RawBsonRef::Int64(number) => number.to_string(),
        RawBsonRef::Decimal128(number) => number.to_string(),
        RawBsonRef::DateTime(instant) => {
            temporal::format_instant(i128::from(instant.timestamp_millis()) * 1_000_000)
        }
        RawBsonRef::Binary(binary) => match (binary.subtype, <[u8; 16]>::try_from(binary.bytes)) {
            (BinarySubtype::Uuid, Ok(bytes)) => bson::Uuid::from_bytes(bytes).to_string(),
            _ => BASE64_STANDARD.encode(binary.bytes),
        },
        RawBsonRef::Double(number) if number.is_nan() => "NaN".to_owned(),
        RawBsonRef::Double(number) if number.is_infinite() => {
            let sign = if number < 0.0 { "-" } else { "" };
            format!("{sign}Infinity")
        }
        RawBsonRef::RegularExpression(regex) => {
            format!("/{}/{}", regex.pattern.as_str(), regex.options.as_str())
        }
        // The encoding is canonical, so it can serve as a key.
        value => value_to_json(value, BsonJsonMode::Extended)?.to_string(),
    })
}

/// Returns bytes that are equal for values that get the same [`column()`].
pub(crate) fn type_tag(value: RawBsonRef<'_>) -> [u8; 2] {
    let variant = match value {
        RawBsonRef::Int64(number) => u8::from(i32::try_from(number).is_err()),
        RawBsonRef::Double(number) => u8::from(!number.is_finite()),
        RawBsonRef::Binary(binary) => u8::from(binary.subtype),
        _ => 0,
    };
    [value.element_type() as u8, variant]
}

/// Returns the column for a field whose type is not evident from its JSON.
fn annotated_column(name: &str, value: RawBsonRef<'_>) -> Option<Column> {
    let (kind, native) = match value {
        RawBsonRef::ObjectId(_) => (ColumnKind::Other, OBJECT_ID),
        RawBsonRef::DateTime(_) => (ColumnKind::Instant, "date"),
        RawBsonRef::Decimal128(_) => (ColumnKind::Decimal, "decimal"),
        RawBsonRef::Binary(binary) if binary.subtype == BinarySubtype::Uuid => {
            (ColumnKind::Uuid, "uuid")
        }
        RawBsonRef::Binary(binary) => {
            let mut column = Column::new(name.to_owned(), ColumnKind::Bytes);
            column.native = binary_type_name(binary.subtype).into();
            return Some(column);
        }
        RawBsonRef::Double(number) if !number.is_finite() => (ColumnKind::Float, "double"),
        _ => return None,
    };
    let mut column = Column::new(name.to_owned(), kind);
    column.native = native.into();
    Some(column)
}

/// Returns the column for a field's value, or `None` for null, which has no type.
pub(crate) fn column(name: &str, value: RawBsonRef<'_>, mode: BsonJsonMode) -> Option<Column> {
    let is_plain = mode == BsonJsonMode::Plain;
    let kind = match value {
        RawBsonRef::Null | RawBsonRef::Undefined => return None,
        RawBsonRef::Boolean(_) => ColumnKind::Boolean,
        RawBsonRef::String(_) => ColumnKind::Text,
        RawBsonRef::Int32(_) => ColumnKind::Integer,
        RawBsonRef::Int64(number) if is_plain || i32::try_from(number).is_err() => {
            ColumnKind::Integer
        }
        RawBsonRef::Double(number) if number.is_finite() => ColumnKind::Float,
        RawBsonRef::Document(_) | RawBsonRef::Array(_) => ColumnKind::Json,
        _ if is_plain => ColumnKind::Text,
        _ => ColumnKind::Json,
    };
    let annotated = annotated_column(name, value).filter(|_| is_plain);
    let mut column = annotated.unwrap_or_else(|| Column::new(name, kind));
    // It has no size, because drivers choose the width of an integer by its value.
    if matches!(value, RawBsonRef::Int32(_)) {
        column.native = INT32.into();
    }
    column.dynamic = true;
    Some(column)
}

/// Returns the column for a document's ID, which is the row's key.
pub(crate) fn id_column(value: RawBsonRef<'_>) -> Column {
    let kind = match value {
        RawBsonRef::Int32(_) | RawBsonRef::Int64(_) => ColumnKind::Integer,
        RawBsonRef::Double(_) => ColumnKind::Float,
        RawBsonRef::String(_) => ColumnKind::Text,
        RawBsonRef::Document(_) => ColumnKind::Json,
        _ => ColumnKind::Other,
    };
    let column = annotated_column("_id", value);
    let mut column = column.unwrap_or_else(|| Column::new("_id", kind));
    (column.key, column.nullable) = (true, false);
    if matches!(
        value,
        RawBsonRef::Boolean(_)
            | RawBsonRef::Null
            | RawBsonRef::Timestamp(_)
            | RawBsonRef::MinKey
            | RawBsonRef::MaxKey
    ) {
        column.native = EXTENDED_JSON.into();
    }
    column.size = matches!(value, RawBsonRef::Int32(_)).then_some(32);
    column
}

#[cfg(test)]
mod tests {
    use bson::{Binary, DateTime, Timestamp, oid::ObjectId, rawdoc};

    use super::*;
    use crate::mongodb::value;

    fn document_with_all_types() -> bson::RawDocumentBuf {
        let mut document = rawdoc! {
            "_id": ObjectId::parse_str("5e56aabbccddeeff00112233").unwrap(),
            "at": DateTime::from_millis(1_797_760_800_250),
            "price": "12.50".parse::<Decimal128>().unwrap(),
            "bytes": Binary { subtype: BinarySubtype::Generic, bytes: vec![0, 255] },
            "uuid": Binary { subtype: BinarySubtype::Uuid, bytes: vec![255; 16] },
            "double": 1.0,
            "long": 5_i64,
            "list": [1, {"when": DateTime::from_millis(0)}],
            "stamp": Timestamp { time: 7, increment: 1 },
        };
        document.append(bson::raw::cstr!("none"), f64::NEG_INFINITY);
        document
    }

    #[test]
    fn plain_json_uses_conventional_strings() {
        let text =
            Value::from(document_to_json(&document_with_all_types(), BsonJsonMode::Plain).unwrap())
                .to_string();
        assert_eq!(
            text,
            r#"{"_id":"5e56aabbccddeeff00112233","at":"2026-12-20T10:00:00.25Z","price":12.50,"bytes":"AP8=","uuid":"ffffffff-ffff-ffff-ffff-ffffffffffff","double":1.0,"long":5,"list":[1,{"when":"1970-01-01T00:00:00Z"}],"stamp":"{\"$timestamp\":{\"t\":7,\"i\":1}}","none":"-Infinity"}"#
        );
    }

    #[test]
    fn written_text_equals_the_converted_value() {
        let mut document = document_with_all_types();
        let more = rawdoc! {"a\"\n": [1e21, 1e-7, -0.0, 0.1, {}, [], null, "\u{1}é"]};
        document.append(bson::raw::cstr!("more"), more);
        for mode in [BsonJsonMode::Plain, BsonJsonMode::Extended] {
            let mut text = Vec::new();
            write_document(&document, mode, &mut text).unwrap();
            let value = Value::from(document_to_json(&document, mode).unwrap());
            assert_eq!(String::from_utf8(text).unwrap(), value.to_string());
        }
    }

    #[test]
    fn i12_last_day_of_9999_is_a_timestamp() {
        let last = RawBsonRef::DateTime(DateTime::from_millis(253_402_300_799_999));
        assert_eq!(value_to_string(last).unwrap(), "9999-12-31T23:59:59.999Z");
    }

    #[test]
    fn extended_json_round_trips() {
        let fields = document_to_json(&document_with_all_types(), BsonJsonMode::Extended).unwrap();
        let mut restored = bson::RawDocumentBuf::new();
        value::append_fields(&mut restored, &fields, None, true, None).unwrap();
        assert_eq!(restored, document_with_all_types());
    }

    #[test]
    fn plain_json_round_trips_with_column_types() {
        let document = document_with_all_types();
        let columns = document.iter().filter_map(|element| {
            let (name, value) = element.unwrap();
            column(name.as_str(), value, BsonJsonMode::Plain)
        });
        let schema = hermod_sdk::RowSchema::new(columns.collect());
        let fields = document_to_json(&document_with_all_types(), BsonJsonMode::Plain).unwrap();
        let mut restored = bson::RawDocumentBuf::new();
        value::append_fields(&mut restored, &fields, Some(&schema), false, None).unwrap();
        for name in [
            "_id", "at", "price", "bytes", "uuid", "double", "long", "none",
        ] {
            assert_eq!(
                restored.get(name).unwrap(),
                document_with_all_types().get(name).unwrap(),
                "{name}"
            );
        }
    }
}
