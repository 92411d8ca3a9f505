//! Payloads, which are parsed lazily on first field access.

use std::{fmt, io, sync::Arc};

use bytes::Bytes;
use serde_json::Value;

use crate::{exponents::ExponentNotations, footprint, lossless};

/// A message's payload: the original bytes, the JSON value parsed from them, or both.
///
/// The bytes are parsed at most once and losslessly (numbers keep their notation and objects their
/// key order). They are passed through unchanged unless a field is modified.
#[derive(Clone, Debug)]
pub struct Payload {
    // At least one of the two is present, unless the payload is absent.
    bytes: Option<Bytes>,
    value: Option<Arc<Value>>,
    /// Captured from the bytes when a modification invalidates them.
    notations: Option<Arc<ExponentNotations>>,
}

/// Error returned when a payload is not valid JSON or is too large to parse.
#[derive(Debug, thiserror::Error)]
pub struct PayloadParseError(#[source] pub serde_json::Error);

impl PayloadParseError {
    fn too_large() -> Self {
        Self(serde_json::Error::io(io::ErrorKind::OutOfMemory.into()))
    }

    /// Returns whether the payload was rejected because its parsed form would need too much memory.
    pub fn is_too_large(&self) -> bool {
        self.0.io_error_kind() == Some(io::ErrorKind::OutOfMemory)
    }
}

impl fmt::Display for PayloadParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_too_large() {
            let mib = footprint::PARSED_BYTES_MAX >> 20;
            return write!(
                f,
                "payload is too large: its JSON values would take more than {mib} MiB of \
                 memory. Split it into smaller messages"
            );
        }
        let (line, column) = (self.0.line(), self.0.column());
        write!(f, "payload is not JSON (line {line}, column {column})")
    }
}

/// Error returned when a payload cannot be modified.
#[derive(Debug, thiserror::Error)]
pub enum PayloadModifyError {
    /// The payload is not JSON.
    #[error(transparent)]
    NotJson(#[from] PayloadParseError),
    /// An object has a duplicate or reserved key, so modifying the payload would lose a value.
    #[error(
        "cannot modify the payload: the key `{pointer}` is duplicated in its object or has a reserved name"
    )]
    KeyTwice {
        /// JSON pointer to the key.
        pointer: String,
    },
}

impl Payload {
    /// Creates an absent payload, which is distinct from an empty one.
    pub const fn absent() -> Self {
        Self {
            bytes: None,
            value: None,
            notations: None,
        }
    }

    /// Returns whether the payload is absent.
    pub fn is_absent(&self) -> bool {
        self.bytes.is_none() && self.value.is_none()
    }

    /// Returns whether the payload is empty or absent.
    pub fn is_empty(&self) -> bool {
        match &self.bytes {
            Some(bytes) => bytes.is_empty(),
            None => self.value.is_none(),
        }
    }

    /// Returns a copy without the parsed value, if the bytes are available. The original can then
    /// be modified without cloning its value.
    #[must_use]
    pub fn unread(&self) -> Self {
        match &self.bytes {
            Some(bytes) => Self::from(bytes.clone()),
            None => self.clone(),
        }
    }

    /// Returns the bytes, unless they have been parsed.
    pub fn unparsed(&self) -> Option<&Bytes> {
        self.bytes.as_ref().filter(|_| self.value.is_none())
    }

    /// Serializes a modified payload now, so that later requests for its bytes or size are cheap.
    pub fn freeze(&mut self) {
        if self.bytes.is_none() && self.value.is_some() {
            self.bytes = Some(self.bytes());
        }
    }

    /// Returns the original bytes, or compact JSON if a field was modified.
    pub fn bytes(&self) -> Bytes {
        match (&self.bytes, &self.value) {
            (Some(bytes), _) => bytes.clone(),
            (None, Some(value)) => {
                let json = serde_json::to_vec(&**value);
                let json = json.unwrap_or_else(|_| value.to_string().into_bytes());
                match &self.notations {
                    Some(notations) => notations.restore(&json).into(),
                    None => json.into(),
                }
            }
            (None, None) => Bytes::new(),
        }
    }

    /// Returns up to `limit` leading bytes of the payload, without serializing the rest.
    pub fn head(&self, limit: usize) -> Bytes {
        match (&self.bytes, &self.value) {
            (Some(bytes), _) => bytes.slice(..bytes.len().min(limit)),
            (None, Some(_)) if self.notations.is_some() => Self::from(self.bytes()).head(limit),
            (None, Some(value)) => {
                let (text, remaining) = (Vec::new(), limit);
                let mut head = TruncatingWriter { text, remaining };
                // Serialization stops with an error once the writer is full.
                drop(serde_json::to_writer(&mut head, value));
                head.text.into()
            }
            (None, None) => Bytes::new(),
        }
    }

    /// Returns the payload as a JSON value, parsing it on first use.
    ///
    /// # Errors
    /// [`PayloadParseError`] if the bytes are not a single JSON document.
    pub fn value(&mut self) -> Result<&Value, PayloadParseError> {
        self.shared_value().map(|value| &**value)
    }

    /// Returns the payload as a mutable JSON value. The bytes are regenerated from it on demand.
    ///
    /// # Errors
    /// [`PayloadModifyError`] if the bytes are not a single JSON document, or cannot be represented
    /// as a value without loss.
    pub fn value_mut(&mut self) -> Result<&mut Value, PayloadModifyError> {
        let value = self.shared_value()?.clone();
        if let Some(bytes) = &self.bytes
            && let Some(pointer) = lossless::find_duplicate_key(bytes, &value)
        {
            return Err(PayloadModifyError::KeyTwice { pointer });
        }
        drop(value);
        self.drop_bytes();
        Ok(Arc::make_mut(
            self.value.get_or_insert_with(|| Arc::new(Value::Null)),
        ))
    }

    /// Returns a payload with a value derived from this one. Numbers that appear in both keep their
    /// notation.
    #[must_use]
    pub fn derived(&self, value: Value) -> Self {
        let mut derived = self.clone();
        derived.drop_bytes();
        derived.value = Some(Arc::new(value));
        derived
    }

    fn drop_bytes(&mut self) {
        if let Some(bytes) = self.bytes.take() {
            self.notations = ExponentNotations::from_json(&bytes).map(Arc::new);
        }
    }

    /// Returns the approximate size in bytes.
    pub fn size(&self) -> usize {
        match (&self.bytes, &self.value) {
            (Some(bytes), _) => bytes.len(),
            (None, Some(value)) => estimate(value),
            (None, None) => 0,
        }
    }

    fn shared_value(&mut self) -> Result<&Arc<Value>, PayloadParseError> {
        if self.value.is_none() {
            let bytes = self.bytes.as_deref().unwrap_or_default();
            // I9: checked before anything is allocated.
            if footprint::exceeds_limit(bytes) {
                return Err(PayloadParseError::too_large());
            }
            self.value = Some(Arc::new(
                lossless::parse_json(bytes).map_err(PayloadParseError)?,
            ));
        }
        Ok(self.value.get_or_insert_with(|| Arc::new(Value::Null)))
    }
}

/// A writer that accepts a limited number of bytes.
struct TruncatingWriter {
    text: Vec<u8>,
    remaining: usize,
}

impl io::Write for TruncatingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = bytes.len().min(self.remaining);
        self.text.extend_from_slice(&bytes[..written]);
        self.remaining -= written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn estimate(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) => 5,
        Value::Number(number) => number.as_str().len(),
        Value::String(text) => text.len() + 2,
        Value::Array(items) => 2 + items.iter().map(|item| estimate(item) + 1).sum::<usize>(),
        Value::Object(fields) => {
            2 + fields
                .iter()
                .map(|(name, item)| name.len() + 4 + estimate(item))
                .sum::<usize>()
        }
    }
}

impl PartialEq for Payload {
    fn eq(&self, other: &Self) -> bool {
        self.is_absent() == other.is_absent() && self.bytes() == other.bytes()
    }
}

impl From<Bytes> for Payload {
    fn from(bytes: Bytes) -> Self {
        Self {
            bytes: Some(bytes),
            value: None,
            notations: None,
        }
    }
}

impl From<Value> for Payload {
    fn from(value: Value) -> Self {
        Self {
            bytes: None,
            value: Some(Arc::new(value)),
            notations: None,
        }
    }
}

impl From<Vec<u8>> for Payload {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl From<String> for Payload {
    fn from(text: String) -> Self {
        Bytes::from(text).into()
    }
}

impl From<&'static str> for Payload {
    fn from(text: &'static str) -> Self {
        Bytes::from_static(text.as_bytes()).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_key_order_survive_a_change_of_another_field() {
        let mut payload = Payload::from(
            r#"{"z": 9007199254740993, "a": 0.10, "big": 123456789012345678901234567890, "e": 1E400}"#,
        );
        payload.value_mut().unwrap()["new"] = Value::Bool(true);
        assert_eq!(
            payload.bytes(),
            r#"{"z":9007199254740993,"a":0.10,"big":123456789012345678901234567890,"e":1E400,"new":true}"#
        );
    }

    #[test]
    fn payload_with_duplicate_key_can_be_read_but_not_modified() {
        let text = r#"{"a":1,"b":{"c":1,"c":2}}"#;
        let mut payload = Payload::from(text);
        assert_eq!(payload.value().unwrap()["b"]["c"], 2);
        let error = payload.value_mut().unwrap_err();
        assert!(error.to_string().contains("`/b/c`"), "{error}");
        assert_eq!(payload.bytes(), text);
    }

    #[test]
    fn reading_fields_preserves_original_bytes() {
        let text = "{ \"a\" :\t1.0 }";
        let mut payload = Payload::from(text);
        assert_eq!(payload.value().unwrap()["a"].to_string(), "1.0");
        assert_eq!(payload.bytes(), text);
    }

    #[test]
    fn head_returns_prefix_of_bytes() {
        let original = Payload::from(r#"{"a": [1, 2], "b": "text"}"#);
        let mut changed = original.clone();
        changed.value_mut().unwrap()["a"][0] = "ä".into();
        for payload in [original, changed] {
            let bytes = payload.bytes();
            for limit in 0..bytes.len() + 2 {
                assert_eq!(payload.head(limit), bytes[..limit.min(bytes.len())]);
            }
        }
    }

    #[test]
    fn binary_stays_binary_and_is_not_json() {
        let bytes: Vec<u8> = (0..=255).collect();
        let mut payload = Payload::from(bytes.clone());
        assert!(payload.value().is_err());
        assert_eq!(payload.bytes(), bytes);
    }
}
