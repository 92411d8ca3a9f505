//! Converts JSON values to RowBinary.
//!
//! I12: the server wraps, rounds and clamps what it parses, and does not check binary values at all.
//! Every range is therefore checked here.
//!
//! Source: "RowBinary" in ClickHouse's documentation of formats.

mod number;
mod time;

use std::{
    borrow::Cow,
    net::{IpAddr, Ipv4Addr},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use hermod_sdk::{Column, ColumnKind, internal::for_each_field};
use serde_json::value::RawValue;
use uuid::Uuid;

pub(super) use self::number::decimal_bytes;
use super::data_type::DataType;

/// Why a value does not fit its column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ValueError {
    #[error("the value is null")]
    Null,
    #[error("the value is not valid for that type")]
    Invalid,
    #[error("the value is out of range")]
    OutOfRange,
    #[error("the value would be rounded")]
    Inexact,
    #[error("the key would not keep its spelling, so different rows could be merged")]
    Respelled,
    #[error("the text would lose its leading zero or plus sign")]
    Padded,
    #[error("the sink cannot write that type")]
    UnsupportedType,
}

/// What is known about a value besides its JSON text.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ValueNotation {
    pub(super) kind: Option<ColumnKind>,
    size: Option<u32>,
    /// Whether the server can only work with the years 1900 to 2299.
    pub(super) has_narrow_dates: bool,
    /// Whether the table merges rows by this value.
    pub(super) is_key: bool,
}

impl ValueNotation {
    pub(super) fn of(column: &Column) -> Self {
        Self {
            kind: Some(column.kind),
            size: column.size,
            ..Self::default()
        }
    }
}

/// Appends a value, given as valid JSON text. On failure, a part of it may have been appended.
pub(super) fn encode(
    data_type: &DataType,
    json: &str,
    notation: ValueNotation,
    out: &mut Vec<u8>,
) -> Result<(), ValueError> {
    let is_null = json == "null";
    if data_type.is_nullable() {
        out.push(u8::from(is_null));
    } else if is_null {
        return Err(ValueError::Null);
    }

    match data_type.base() {
        _ if is_null => {}
        DataType::String => put_string(out, &string_bytes(json, notation)?),
        DataType::FixedString(len) => {
            // Padding would change the value.
            let bytes = string_bytes(json, notation)?;
            if bytes.len() != *len {
                return Err(ValueError::Invalid);
            }
            out.extend_from_slice(&bytes);
        }
        DataType::Array(element_type) => {
            let elements: Vec<&RawValue> =
                serde_json::from_str(json).or(Err(ValueError::Invalid))?;
            put_length(out, elements.len());
            for element in elements {
                encode(element_type, element.get(), notation, out)?;
            }
        }
        DataType::Map(key_type, value_type) => {
            let mut entries = Vec::new();
            for_each_field(json.as_bytes(), |name, value| entries.push((name, value)))
                .or(Err(ValueError::Invalid))?;

            let notation = ValueNotation {
                kind: None,
                ..notation
            };
            put_length(out, entries.len());
            for (name, value) in entries {
                encode(
                    key_type,
                    &serde_json::Value::from(name).to_string(),
                    notation,
                    out,
                )?;
                encode(value_type, value, notation, out)?;
            }
        }
        scalar => encode_scalar(scalar, &unquoted(json)?, notation, out)?,
    }
    Ok(())
}

/// Appends a value of a type other than a string or a container, given without quotes.
pub(super) fn encode_scalar(
    data_type: &DataType,
    text: &str,
    notation: ValueNotation,
    out: &mut Vec<u8>,
) -> Result<(), ValueError> {
    if notation.is_key && notation.kind == Some(ColumnKind::Text) && !is_canonical(data_type, text)
    {
        return Err(ValueError::Respelled);
    }

    if notation.kind == Some(ColumnKind::Text) && loses_prefix(data_type, text) {
        return Err(ValueError::Padded);
    }

    let float_bits =
        (notation.kind == Some(ColumnKind::Float)).then_some(notation.size.unwrap_or(64));

    match data_type {
        DataType::Bool => out.push(match text {
            "true" | "1" => 1,
            "false" | "0" => 0,
            _ => return Err(ValueError::Invalid),
        }),
        DataType::Integer { bytes, is_signed } => {
            number::put_integer(out, text, *bytes, *is_signed)?;
        }
        DataType::Decimal { precision, scale } => {
            number::put_decimal(out, text, *precision, *scale)?;
        }
        DataType::Float32 => {
            out.extend(number::float32(text, float_bits == Some(32))?.to_le_bytes());
        }
        DataType::Float64 => out.extend(number::float64(text, float_bits.is_some())?.to_le_bytes()),
        DataType::Date | DataType::Date32 | DataType::DateTime | DataType::DateTime64(_) => {
            time::put_time(out, data_type, text, notation.has_narrow_dates)?;
        }
        DataType::Uuid => {
            let (high, low) = Uuid::try_parse(text)
                .or(Err(ValueError::Invalid))?
                .as_u64_pair();
            out.extend(high.to_le_bytes());
            out.extend(low.to_le_bytes());
        }
        DataType::Enum { bytes, labels } => {
            let (_, number) = labels
                .iter()
                .find(|(label, _)| label == text)
                .ok_or(ValueError::Invalid)?;
            out.extend_from_slice(&number.to_le_bytes()[..*bytes]);
        }
        DataType::Ipv4 => {
            let address: Ipv4Addr = text.parse().or(Err(ValueError::Invalid))?;
            out.extend(address.to_bits().to_le_bytes());
        }
        DataType::Ipv6 => out.extend(match text.parse().or(Err(ValueError::Invalid))? {
            IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
            IpAddr::V6(address) => address.octets(),
        }),
        _ => return Err(ValueError::UnsupportedType),
    }
    Ok(())
}

/// Returns whether valid text is known to be the server's own spelling of its value.
fn is_canonical(data_type: &DataType, text: &str) -> bool {
    match data_type {
        DataType::Integer { .. } => text
            .parse::<i128>()
            .is_ok_and(|number| number.to_string() == text),
        DataType::Uuid => Uuid::try_parse(text).is_ok_and(|id| id.to_string() == text),
        DataType::Enum { .. } | DataType::Ipv4 => true,
        _ => false,
    }
}

/// Returns whether a type would make a number of text such as the code `007` or the phone number `+49`.
fn loses_prefix(data_type: &DataType, text: &str) -> bool {
    let magnitude = text.strip_prefix('-').unwrap_or(text);
    matches!(magnitude.as_bytes(), [b'+' | b'0', b'0'..=b'9', ..])
        && matches!(
            data_type,
            DataType::Integer { .. }
                | DataType::Decimal { .. }
                | DataType::Float32
                | DataType::Float64
        )
}

/// Appends what the server stores in a column that has neither a value nor a default expression.
pub(super) fn put_default(out: &mut Vec<u8>, data_type: &DataType) {
    let zeros = match data_type {
        DataType::Nullable(_) => return out.push(1),
        DataType::Enum { bytes, labels } => {
            let first = labels.first().map_or(0, |(_, number)| *number);
            return out.extend_from_slice(&first.to_le_bytes()[..*bytes]);
        }
        DataType::Unsupported => 0,
        DataType::Bool | DataType::String | DataType::Array(_) | DataType::Map(..) => 1,
        DataType::Date => 2,
        DataType::Float32 | DataType::Date32 | DataType::DateTime | DataType::Ipv4 => 4,
        DataType::Float64 | DataType::DateTime64(_) => 8,
        DataType::Uuid | DataType::Ipv6 => 16,
        DataType::Integer { bytes, .. } | DataType::FixedString(bytes) => *bytes,
        DataType::Decimal { precision, .. } => decimal_bytes(*precision),
    };
    out.resize(out.len() + zeros, 0);
}

#[inline]
pub(super) fn put_string(out: &mut Vec<u8>, bytes: &[u8]) {
    put_length(out, bytes.len());
    out.extend_from_slice(bytes);
}

/// Appends an unsigned LEB128 number.
#[inline]
pub(super) fn put_length(out: &mut Vec<u8>, mut len: usize) {
    while len >= 0x80 {
        out.push(len as u8 | 0x80);
        len >>= 7;
    }
    out.push(len as u8);
}

fn string_bytes(json: &str, notation: ValueNotation) -> Result<Cow<'_, [u8]>, ValueError> {
    if notation.kind == Some(ColumnKind::Json) || !json.starts_with('"') {
        return Ok(json.as_bytes().into());
    }

    match unquoted(json)? {
        text if notation.kind == Some(ColumnKind::Bytes) => BASE64_STANDARD
            .decode(&*text)
            .map(Cow::Owned)
            .or(Err(ValueError::Invalid)),
        Cow::Borrowed(text) => Ok(text.as_bytes().into()),
        Cow::Owned(text) => Ok(text.into_bytes().into()),
    }
}

/// Returns the content of a JSON string, and the text of any other value.
#[inline]
fn unquoted(json: &str) -> Result<Cow<'_, str>, ValueError> {
    match json
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
    {
        Some(content) if memchr::memchr(b'\\', content.as_bytes()).is_some() => {
            serde_json::from_str(json)
                .map(Cow::Owned)
                .or(Err(ValueError::Invalid))
        }
        content => Ok(content.unwrap_or(json).into()),
    }
}
