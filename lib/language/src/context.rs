//! The message context that a program sees alongside the payload: `%id`, `%table`,
//! `%metadata.NAME`.

use bytes::Bytes;
use chrono::{DateTime, Utc};
use hermod_sdk::{Message, Payload, Text, parse_json};
use vrl::{
    compiler::{CompileConfig, state::ExternalEnv},
    path::{OwnedTargetPath, OwnedValuePath, PathPrefix},
    value::{
        KeyString, Kind, ObjectMap, Value,
        kind::{Collection, Field},
    },
};

use crate::json;

/// A field of the message context.
struct MessageContextField {
    name: &'static str,
    kind: fn() -> Kind,
    is_writable: bool,
}

/// All context fields, in the order used in the manual.
const FIELDS: &[MessageContextField] = &[
    context_field("id", Kind::bytes, false),
    context_field("operation", Kind::bytes, false),
    context_field("database", Kind::bytes, true),
    context_field("schema", Kind::bytes, true),
    context_field("table", Kind::bytes, true),
    context_field("key", || Kind::bytes().or_null(), true),
    context_field("time", Kind::timestamp, false),
    context_field("metadata", || Kind::object(string_map()), true),
    context_field("headers", || Kind::object(string_map()), false),
    context_field("before", Kind::json, false),
    context_field(PAYLOAD, Kind::bytes, false),
];

/// The field that holds the raw payload, for messages that are not JSON.
pub(crate) const PAYLOAD: &str = "payload";

const fn context_field(
    name: &'static str,
    kind: fn() -> Kind,
    is_writable: bool,
) -> MessageContextField {
    MessageContextField {
        name,
        kind,
        is_writable,
    }
}

fn string_map() -> Collection<Field> {
    Collection::from_unknown(Kind::bytes())
}

/// Returns the names of all context fields.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    FIELDS.iter().map(|field| field.name)
}

/// Returns the type environment for the compiler.
pub(crate) fn environment() -> ExternalEnv {
    let kinds = FIELDS
        .iter()
        .map(|field| (field.name.into(), (field.kind)()));
    let kinds: std::collections::BTreeMap<Field, Kind> = kinds.collect();
    ExternalEnv::new_with_kind(Kind::object(Collection::any()), Kind::object(kinds))
}

/// Marks the fields that programs may not modify as read-only.
pub(crate) fn mark_read_only(config: &mut CompileConfig) {
    for field in FIELDS.iter().filter(|field| !field.is_writable) {
        let path = OwnedValuePath::single_field(field.name);
        let path = OwnedTargetPath {
            prefix: PathPrefix::Metadata,
            path,
        };
        config.set_read_only_path(path, true);
    }
}

/// Returns the requested context fields.
pub(crate) fn read(message: &Message, names: &[KeyString]) -> ObjectMap {
    let text = |text: &Text| Value::String(text.clone());
    let value = |name: &str| match name {
        "id" => text(&message.id),
        "operation" => Value::from_static_str(message.operation.name()),
        "database" => text(&message.database),
        "schema" => text(&message.schema),
        "table" => text(&message.table),
        "key" => message.key.clone().map_or(Value::Null, Value::Bytes),
        "time" => {
            let ms = message.event_time_ms.unwrap_or(message.ingest_time_ms);
            Value::Timestamp(timestamp_from_millis(ms))
        }
        "metadata" => {
            let pairs = message
                .metadata
                .iter()
                .filter(|(name, _)| !is_reserved(name));
            let pairs = pairs.map(|(name, value)| (KeyString::from(&**name), text(value)));
            Value::Object(pairs.collect())
        }
        "headers" => {
            let headers = message.headers().iter();
            let headers = headers
                .map(|(name, value)| (KeyString::from(&**name), Value::Bytes(value.clone())));
            Value::Object(headers.collect())
        }
        "before" => {
            let before = message.before.as_deref();
            let before = before.and_then(|before| parse_json(before).ok());
            before.map_or(Value::Null, |before| json::to_value(&before))
        }
        PAYLOAD => Value::Bytes(message.payload.bytes()),
        _ => Value::Null,
    };
    let values = names.iter().map(|name| (name.clone(), value(name)));
    values.collect()
}

/// Converts Unix milliseconds to a VRL timestamp.
pub(crate) fn timestamp_from_millis(ms: i64) -> DateTime<Utc> {
    DateTime::from_timestamp_millis(ms).unwrap_or_default()
}

/// Writes a modified context field back to the message.
pub(crate) fn write(
    message: &mut Message,
    name: &str,
    value: Option<&Value>,
) -> Result<(), String> {
    if name == "metadata" {
        return write_metadata(message, value.and_then(Value::as_object));
    }
    let bytes = match value {
        None | Some(Value::Null) => None,
        Some(value) => {
            let bytes = value.as_bytes();
            Some(
                bytes
                    .ok_or_else(|| format!("`%{name}` must be a string"))?
                    .clone(),
            )
        }
    };
    if name == "key" {
        message.key = bytes;
        return Ok(());
    }
    let text =
        text(bytes.unwrap_or_default()).ok_or_else(|| format!("`%{name}` must be valid UTF-8"))?;
    match name {
        "database" => message.database = text,
        "schema" => message.schema = text,
        _ => message.table = text,
    }
    Ok(())
}

/// Sets and removes metadata entries. The remaining entries keep their order.
fn write_metadata(message: &mut Message, updated: Option<&ObjectMap>) -> Result<(), String> {
    let Some(updated) = updated else {
        return Err("`%metadata` must be an object of strings".to_owned());
    };
    let existing: Vec<Text> = message
        .metadata
        .iter()
        .map(|(name, _)| name.clone())
        .collect();
    let is_removed = |name: &&Text| !is_reserved(name) && !updated.contains_key(name);
    for name in existing.iter().filter(is_removed) {
        message.metadata.remove(name);
    }
    for (name, value) in updated {
        if is_reserved(name) {
            return Err(format!("`%metadata.{name}` is reserved for Hermod"));
        }
        let value = json::scalar_to_string(value);
        let value = value.ok_or_else(|| {
            format!(
                "`%metadata.{name}` must be a string. Convert it with `to_string` or `encode_json`"
            )
        })?;
        message.metadata.set(name.as_str(), value);
    }
    Ok(())
}

/// Returns whether a metadata key is reserved for the engine. Programs can neither read nor modify
/// it.
fn is_reserved(name: &str) -> bool {
    name.starts_with("_hermod_")
}

fn text(bytes: Bytes) -> Option<Text> {
    Text::try_from(bytes).ok()
}

/// Returns whether a message has a non-empty payload.
pub(crate) fn has_payload(payload: &Payload) -> bool {
    !payload.is_empty()
}
