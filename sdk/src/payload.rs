//! Payload bytes that stay bytes until somebody needs fields.

use std::{fmt, io, sync::Arc};

use bytes::Bytes;
use serde_json::Value;

use crate::{exponents::ExponentNotations, footprint, lossless};

/// A message's payload: the bytes as they came, the JSON value read from them, or both.
///
/// The bytes are parsed at most once, losslessly (numbers keep their text and objects the order of their keys), and
/// are given out unchanged as long as nobody changes a field.
#[derive(Clone, Debug)]
pub struct Payload {
    // At least one of the two is present, except where there is no payload at all.
    bytes: Option<Bytes>,
    value: Option<Arc<Value>>,
    /// Taken from the bytes when they are dropped for a change.
    notations: Option<Arc<ExponentNotations>>,
}

/// The payload was needed as JSON and is not, or is too large to be parsed.
#[derive(Debug, thiserror::Error)]
pub struct NotJson(#[source] pub serde_json::Error);

impl NotJson {
    fn too_large() -> Self {
        Self(serde_json::Error::io(io::ErrorKind::OutOfMemory.into()))
    }

    /// Returns whether the payload was rejected for the memory that its values would take.
    pub fn is_too_large(&self) -> bool {
        self.0.io_error_kind() == Some(io::ErrorKind::OutOfMemory)
    }
}

impl fmt::Display for NotJson {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_too_large() {
            let mib = footprint::PARSED_BYTES_MAX >> 20;
            return write!(
                f,
                "payload is too large: its JSON values would take more than {mib} MiB of memory; send it in smaller messages"
            );
        }
        let (line, column) = (self.0.line(), self.0.column());
        write!(f, "payload is not JSON (line {line}, column {column})")
    }
}

/// The payload cannot be changed.
#[derive(Debug, thiserror::Error)]
pub enum NotChangeable {
    /// It is not JSON.
    #[error(transparent)]
    NotJson(#[from] NotJson),
    /// A key stands twice in one object, or has a name that cannot be kept: one of the values would be lost.
    #[error(
        "payload's key `{pointer}` stands twice in its object or cannot be kept, so no field can be changed"
    )]
    KeyTwice {
        /// JSON pointer to the key.
        pointer: String,
    },
}

impl Payload {
    /// Makes the payload of a message that has none, which is not the same as an empty one.
    pub const fn absent() -> Self {
        Self {
            bytes: None,
            value: None,
            notations: None,
        }
    }

    /// Returns whether there is no payload at all.
    pub fn is_absent(&self) -> bool {
        self.bytes.is_none() && self.value.is_none()
    }

    /// Returns whether there is nothing in it, or none at all.
    pub fn is_empty(&self) -> bool {
        match &self.bytes {
            Some(bytes) => bytes.is_empty(),
            None => self.value.is_none(),
        }
    }

    /// Returns the payload as its bytes alone, if it has some: whoever changes the other one then need not copy what was read of them.
    #[must_use]
    pub fn unread(&self) -> Self {
        match &self.bytes {
            Some(bytes) => Self::from(bytes.clone()),
            None => self.clone(),
        }
    }

    /// Makes the bytes of a payload that was changed, so that whoever asks for them or for their number has them at once.
    pub fn freeze(&mut self) {
        if self.bytes.is_none() && self.value.is_some() {
            self.bytes = Some(self.bytes());
        }
    }

    /// Returns the payload's bytes: those that came, or compact JSON once a field was changed.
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

    /// Returns the first of the payload's bytes, `most` of them; the others are not made for it.
    pub fn head(&self, most: usize) -> Bytes {
        match (&self.bytes, &self.value) {
            (Some(bytes), _) => bytes.slice(..bytes.len().min(most)),
            (None, Some(_)) if self.notations.is_some() => Self::from(self.bytes()).head(most),
            (None, Some(value)) => {
                let (text, room) = (Vec::new(), most);
                let mut head = Head { text, room };
                // It ends with an error where there is no more room.
                drop(serde_json::to_writer(&mut head, value));
                head.text.into()
            }
            (None, None) => Bytes::new(),
        }
    }

    /// Returns the payload as a JSON value, parsing it on first use.
    ///
    /// # Errors
    /// [`NotJson`] if the bytes are not one JSON document.
    pub fn value(&mut self) -> Result<&Value, NotJson> {
        self.shared_value().map(|value| &**value)
    }

    /// Returns the payload as a JSON value that can be changed; the bytes are made anew from it later.
    ///
    /// # Errors
    /// [`NotChangeable`] if the bytes are not one JSON document, or one that a value cannot hold whole.
    pub fn value_mut(&mut self) -> Result<&mut Value, NotChangeable> {
        let value = self.shared_value()?.clone();
        if let Some(bytes) = &self.bytes
            && let Some(pointer) = lossless::key_twice(bytes, &value)
        {
            return Err(NotChangeable::KeyTwice { pointer });
        }
        drop(value);
        self.drop_bytes();
        Ok(Arc::make_mut(
            self.value.get_or_insert_with(|| Arc::new(Value::Null)),
        ))
    }

    /// Returns a payload with a value that was derived from this one's: numbers that both have keep their notation.
    #[must_use]
    pub fn derived(&self, value: Value) -> Self {
        let mut derived = self.clone();
        derived.drop_bytes();
        derived.value = Some(Arc::new(value));
        derived
    }

    fn drop_bytes(&mut self) {
        if let Some(bytes) = self.bytes.take() {
            self.notations = ExponentNotations::of(&bytes).map(Arc::new);
        }
    }

    /// Returns about how many bytes the payload takes.
    pub fn size(&self) -> usize {
        match (&self.bytes, &self.value) {
            (Some(bytes), _) => bytes.len(),
            (None, Some(value)) => estimate(value),
            (None, None) => 0,
        }
    }

    fn shared_value(&mut self) -> Result<&Arc<Value>, NotJson> {
        if self.value.is_none() {
            let bytes = self.bytes.as_deref().unwrap_or_default();
            // I9: checked before anything is allocated.
            if footprint::exceeds_limit(bytes) {
                return Err(NotJson::too_large());
            }
            self.value = Some(Arc::new(lossless::parse_json(bytes).map_err(NotJson)?));
        }
        Ok(self.value.get_or_insert_with(|| Arc::new(Value::Null)))
    }
}

/// Takes text until it is full.
struct Head {
    text: Vec<u8>,
    room: usize,
}

impl io::Write for Head {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(self.room);
        self.text.extend_from_slice(&bytes[..taken]);
        self.room -= taken;
        Ok(taken)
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
    fn a_key_that_stands_twice_can_be_read_but_not_changed() {
        let text = r#"{"a":1,"b":{"c":1,"c":2}}"#;
        let mut payload = Payload::from(text);
        assert_eq!(payload.value().unwrap()["b"]["c"], 2);
        let error = payload.value_mut().unwrap_err();
        assert!(error.to_string().contains("`/b/c`"), "{error}");
        assert_eq!(payload.bytes(), text);
    }

    #[test]
    fn reading_fields_leaves_the_bytes_as_they_came() {
        let text = "{ \"a\" :\t1.0 }";
        let mut payload = Payload::from(text);
        assert_eq!(payload.value().unwrap()["a"].to_string(), "1.0");
        assert_eq!(payload.bytes(), text);
    }

    #[test]
    fn the_head_is_what_the_bytes_begin_with() {
        let came = Payload::from(r#"{"a": [1, 2], "b": "text"}"#);
        let mut changed = came.clone();
        changed.value_mut().unwrap()["a"][0] = "ä".into();
        for payload in [came, changed] {
            let whole = payload.bytes();
            for most in 0..whole.len() + 2 {
                assert_eq!(payload.head(most), whole[..most.min(whole.len())]);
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
