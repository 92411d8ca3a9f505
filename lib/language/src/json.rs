//! Converts between JSON and VRL values, which have only 64-bit numbers and sorted object keys.
//!
//! If a number's value does not capture its notation, as with `1.10` or `18446744073709551615`, the
//! original text is recorded for the duration of the run ([`meter::record_notation`]) and restored
//! wherever the program puts that number.

use hermod_sdk::{Payload, Text, parse_number};
use serde_json::{Map, Number, Value as Json};
use vrl::{
    path::{OwnedSegment, OwnedValuePath},
    prelude::NotNan,
    value::{KeyString, ObjectMap, Value},
};

use crate::meter::{self, NumberNotation};

/// A value that cannot be written as JSON.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct JsonEncodeError {
    /// The keys and indexes that lead to the value, innermost first.
    path: Vec<String>,
    reason: &'static str,
}

impl JsonEncodeError {
    fn new(reason: &'static str) -> Self {
        Self {
            path: Vec::new(),
            reason,
        }
    }

    pub(crate) fn in_field(mut self, name: impl std::fmt::Display) -> Self {
        self.path.push(format!("{name}"));
        self
    }
}

impl std::fmt::Display for JsonEncodeError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let path: Vec<&str> = self.path.iter().rev().map(String::as_str).collect();
        write!(out, "`.{}` {}", path.join("."), self.reason)
    }
}

/// Converts JSON to a VRL value.
pub(crate) fn to_value(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(flag) => Value::Boolean(*flag),
        Json::Number(number) => number_to_value(number.as_str()),
        Json::String(text) => Value::String(text.as_str().into()),
        Json::Array(items) => Value::Array(items.iter().map(to_value).collect()),
        Json::Object(fields) => Value::Object(object(fields.iter())),
    }
}

/// Converts JSON fields to a VRL object.
pub(crate) fn object<'a>(fields: impl Iterator<Item = (&'a String, &'a Json)>) -> ObjectMap {
    fields
        .map(|(name, value)| (KeyString::from(name.as_str()), to_value(value)))
        .collect()
}

fn number_to_value(text: &str) -> Value {
    if text != "-0"
        && let Ok(integer) = text.parse::<i64>()
    {
        return Value::Integer(integer);
    }
    // Every JSON number has a nearest 64-bit float, even if that is infinity.
    let nearest = text.parse::<f64>().unwrap_or_default();
    let number = NotNan::new(nearest).unwrap_or_default();
    let is_shortest = Number::from_f64(nearest).is_some_and(|shortest| shortest.as_str() == text);
    meter::record_notation(nearest.to_bits(), text, is_shortest);
    Value::Float(number)
}

/// Converts a program's result back to JSON. Unchanged values keep their original notation, and
/// object fields keep their order.
pub(crate) fn merge(old: &Json, updated: &Value) -> Result<Json, JsonEncodeError> {
    match (old, updated) {
        (Json::Object(fields), Value::Object(updated)) => {
            let mut merged = Map::new();
            let retained = fields.iter();
            let retained =
                retained.filter_map(|(name, old)| Some((name, Some(old), updated.get(name)?)));
            let added = updated
                .iter()
                .filter(|(name, _)| !fields.contains_key(name.as_str()));
            let added = added.map(|(name, value)| (name.as_str(), None, value));
            for (name, old, value) in retained
                .map(|(name, old, value)| (name.as_str(), old, value))
                .chain(added)
            {
                let value = merge_optional(old, value).map_err(|error| error.in_field(name))?;
                merged.insert(name.to_owned(), value);
            }
            Ok(Json::Object(merged))
        }
        (Json::Array(items), Value::Array(updated)) => {
            let updated = updated.iter().enumerate();
            let updated = updated.map(|(index, value)| {
                merge_optional(items.get(index), value).map_err(|error| error.in_field(index))
            });
            Ok(Json::Array(updated.collect::<Result<_, _>>()?))
        }
        (Json::Object(_) | Json::Array(_), _) => to_json(updated),
        _ if to_value(old) == *updated => Ok(old.clone()),
        _ => to_json(updated),
    }
}

/// Converts the result of `unnest` back to JSON. Each element is [merged](merge) with what it was
/// copied from: `old`, with one item in place of the array at `path`.
pub(crate) fn merge_unnested(
    old: &Json,
    path: &OwnedValuePath,
    elements: &[Value],
) -> Result<Json, JsonEncodeError> {
    let mut origin = old.clone();
    let mut items = get_mut(&mut origin, path).map_or_default(Json::take);

    let mut merged = Vec::with_capacity(elements.len());
    for (index, element) in elements.iter().enumerate() {
        // If the program added or removed elements, their indexes no longer identify the items.
        let aligned = items
            .as_array_mut()
            .filter(|items| items.len() == elements.len());
        if let (Some(slot), Some(items)) = (get_mut(&mut origin, path), aligned) {
            *slot = items[index].take();
        }
        merged.push(merge(&origin, element).map_err(|error| error.in_field(index))?);
    }
    Ok(Json::Array(merged))
}

fn get_mut<'a>(root: &'a mut Json, path: &OwnedValuePath) -> Option<&'a mut Json> {
    path.segments
        .iter()
        .try_fold(root, |value, segment| match segment {
            OwnedSegment::Field(name) => value.get_mut(name.as_str()),
            OwnedSegment::Index(index) => value.get_mut(usize::try_from(*index).ok()?),
        })
}

/// Converts a value to JSON, merging it with the previous value if there was one.
pub(crate) fn merge_optional(old: Option<&Json>, updated: &Value) -> Result<Json, JsonEncodeError> {
    match old {
        Some(old) => merge(old, updated),
        None => to_json(updated),
    }
}

/// Formats a scalar as a string, keeping the original notation of numbers. Returns `None` for other
/// values.
pub(crate) fn scalar_to_string(value: &Value) -> Option<Text> {
    Some(match value {
        Value::String(text) => text.clone(),
        Value::Bytes(bytes) => Text::try_from(bytes.clone()).ok()?,
        Value::Integer(number) => number.to_string().into(),
        Value::Float(number) => match meter::notation(number.to_bits()) {
            NumberNotation::Shortest => number.to_string().into(),
            NumberNotation::Exact(text) => text.into(),
            NumberNotation::Ambiguous => return None,
        },
        Value::Boolean(flag) => flag.to_string().into(),
        Value::Timestamp(time) => format_timestamp(time).into(),
        _ => return None,
    })
}

/// Returns a value as JSON.
pub(crate) fn to_json(value: &Value) -> Result<Json, JsonEncodeError> {
    Ok(match value {
        Value::Null => Json::Null,
        Value::Boolean(flag) => Json::Bool(*flag),
        Value::Integer(number) => Json::from(*number),
        Value::Float(number) => Json::Number(restore_number(number.into_inner())?),
        Value::String(text) => Json::String(text.to_string()),
        Value::Bytes(bytes) => {
            if let Ok(text) = str::from_utf8(bytes) {
                Json::String(text.to_owned())
            } else {
                let reason = "is not valid UTF-8; encode it with `encode_base64`";
                return Err(JsonEncodeError::new(reason));
            }
        }
        Value::Regex(regex) => Json::String(regex.to_string()),
        Value::Timestamp(time) => Json::String(format_timestamp(time)),
        Value::Array(items) => {
            let items = items.iter().enumerate();
            let items =
                items.map(|(index, item)| to_json(item).map_err(|error| error.in_field(index)));
            Json::Array(items.collect::<Result<_, _>>()?)
        }
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| {
                let value = to_json(value).map_err(|error| error.in_field(name))?;
                Ok((name.as_str().to_owned(), value))
            });
            Json::Object(fields.collect::<Result<_, _>>()?)
        }
    })
}

/// Formats a timestamp as RFC 3339 in UTC.
fn format_timestamp(time: &chrono::DateTime<chrono::Utc>) -> String {
    time.to_rfc3339_opts(chrono::SecondsFormat::AutoSi, true)
}

/// Returns a number in its original notation if it was read from the input, and in its shortest
/// form otherwise.
fn restore_number(number: f64) -> Result<Number, JsonEncodeError> {
    let (restored, reason) = match meter::notation(number.to_bits()) {
        NumberNotation::Shortest => (
            Number::from_f64(number),
            "is a number too large to represent in JSON",
        ),
        NumberNotation::Exact(text) => (
            parse_number(&text),
            "is a number that cannot be represented in JSON",
        ),
        NumberNotation::Ambiguous => (
            None,
            "is ambiguous: several input numbers round to the same 64-bit float",
        ),
    };
    restored.ok_or_else(|| JsonEncodeError::new(reason))
}

/// Parses JSON text the same way as a message payload.
pub(crate) fn parse(text: Vec<u8>) -> Result<Value, String> {
    let mut payload = Payload::from(text);
    let json = payload.value().map_err(|error| error.to_string())?;
    Ok(to_value(json))
}
