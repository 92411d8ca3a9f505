//! Extracts an ordering key from a payload field.

use bytes::Bytes;
use hermod_sdk::{Payload, get_path};
use serde_json::Value;

/// Returns the value at a dotted path in a JSON payload: a string as is, and anything else as JSON.
/// Returns `None` if the field is missing or null, or if the payload is not JSON.
pub fn ordering_key(payload: &mut Payload, path: &str) -> Option<Bytes> {
    match get_path(payload.value().ok()?, path)? {
        Value::Null => None,
        Value::String(text) => Some(Bytes::copy_from_slice(text.as_bytes())),
        other => Some(Bytes::from(other.to_string())),
    }
}
