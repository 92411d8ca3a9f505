//! Output formats for messages written by sinks.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, ser::SerializeMap};
use serde_json::value::RawValue;

use crate::{Message, Operation, empty_strings::EmptyStringFields};

/// The output format of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Format")]
pub enum OutputFormat {
    /// The payload only, unchanged.
    #[default]
    Payload,
    /// The whole message as a JSON object.
    Json,
}

/// Error returned when a message cannot be written in a format. The message is `Rejected`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OutputFormatError {
    /// The payload contains line breaks and is not JSON, so it cannot be written as one line.
    #[error(
        "payload has a line break and is not JSON, so it cannot be written as one line. Use `format: json`"
    )]
    NotOneLine,
}

impl OutputFormat {
    /// Formats the message as one line, without a trailing newline.
    ///
    /// # Errors
    /// [`OutputFormatError::NotOneLine`] if the payload cannot be written as one line.
    pub fn line(self, message: &Message) -> Result<Bytes, OutputFormatError> {
        match self {
            Self::Payload => {
                let bytes = message.payload.bytes();
                if memchr::memchr2(b'\n', b'\r', &bytes).is_some() {
                    compact(&bytes)
                        .map(Bytes::from)
                        .ok_or(OutputFormatError::NotOneLine)
                } else {
                    Ok(bytes)
                }
            }
            Self::Json => Ok(Bytes::from(message_to_json(message))),
        }
    }

    /// Formats the message as a standalone body, which may contain line breaks.
    pub fn body(self, message: &Message) -> Bytes {
        match self {
            Self::Payload => message.payload.bytes(),
            Self::Json => Bytes::from(message_to_json(message)),
        }
    }
}

/// Removes whitespace between JSON tokens, preserving number notation, key order and duplicate
/// keys.
fn compact(text: &[u8]) -> Option<Vec<u8>> {
    serde_json::from_slice::<&RawValue>(text).ok()?;
    let mut out = Vec::with_capacity(text.len());
    for (_, range) in crate::json_text::json_tokens(text) {
        out.extend_from_slice(&text[range]);
    }
    Some(out)
}

/// Serializes the whole message as a single-line JSON object. Byte fields are written as `NAME` if
/// they are JSON, as `NAME_text` if they are other text, and as `NAME_base64` otherwise.
fn message_to_json(message: &Message) -> Vec<u8> {
    let text = serde_json::to_vec(&MessageDocument(message)).unwrap_or_default();
    compact(&text).unwrap_or(text)
}

struct MessageDocument<'a>(&'a Message);

impl Serialize for MessageDocument<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let message = self.0;
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("id", &*message.id)?;
        if message.operation != Operation::Event {
            map.serialize_entry("operation", message.operation.name())?;
        }
        for (name, text) in [
            ("database", &message.database),
            ("schema", &message.schema),
            ("table", &message.table),
        ] {
            if !text.is_empty() {
                map.serialize_entry(name, &**text)?;
            }
        }
        if let Some(key) = &message.key {
            match std::str::from_utf8(key) {
                Ok(text) => map.serialize_entry("key", text)?,
                Err(_) => map.serialize_entry("key_base64", &STANDARD.encode(key))?,
            }
        }
        if let Some(before) = &message.before {
            bytes_entry(&mut map, "before", before)?;
        }
        bytes_entry(&mut map, "payload", &message.payload.bytes())?;
        let pairs: serde_json::Map<_, _> = message
            .metadata
            .iter()
            .filter(|(name, _)| !EmptyStringFields::is_key(name))
            .map(|(name, value)| (name.to_string(), value.to_string().into()))
            .collect();
        if !pairs.is_empty() {
            map.serialize_entry("metadata", &pairs)?;
        }
        if let Some(time) = message.event_time_ms {
            map.serialize_entry("event_time_ms", &time)?;
        }
        map.serialize_entry("ingest_time_ms", &message.ingest_time_ms)?;
        map.end()
    }
}

fn bytes_entry<M: SerializeMap>(map: &mut M, name: &str, bytes: &[u8]) -> Result<(), M::Error> {
    if let Ok(json) = serde_json::from_slice::<&RawValue>(bytes) {
        return map.serialize_entry(name, json);
    }
    match std::str::from_utf8(bytes) {
        Ok(text) => map.serialize_entry(&format!("{name}_text"), text),
        Err(_) => map.serialize_entry(&format!("{name}_base64"), &STANDARD.encode(bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mark_for_empty_strings_is_not_written() {
        let mut message = Message::new("1", r#"{"day":null}"#);
        let unmarked = message_to_json(&message);
        let fields = EmptyStringFields {
            names: vec!["day".to_owned()],
            are_cells: true,
        };
        fields.mark(&mut message);
        assert_eq!(message_to_json(&message), unmarked);
    }

    #[test]
    fn compacts_multiline_json_and_preserves_numbers() {
        let message = Message::new(
            "1",
            "{\n \"b\": 1E400,\r\n \"a\": \"x \\\" \\\\\", \"b\": 0.10 }",
        );
        let line = OutputFormat::Payload.line(&message).unwrap();
        assert_eq!(line, r#"{"b":1E400,"a":"x \" \\","b":0.10}"#);
    }

    #[test]
    fn multiline_text_is_rejected_as_payload_and_quoted_as_json() {
        let message = Message::new("1", "one\ntwo");
        assert_eq!(
            OutputFormat::Payload.line(&message),
            Err(OutputFormatError::NotOneLine)
        );
        let line = OutputFormat::Json.line(&message).unwrap();
        assert_eq!(
            line,
            r#"{"id":"1","payload_text":"one\ntwo","ingest_time_ms":0}"#
        );
    }

    #[test]
    fn binary_payload_is_base64_encoded() {
        let message = Message::new("1", vec![0xff, 0x00]);
        let line = OutputFormat::Json.line(&message).unwrap();
        assert_eq!(
            line,
            r#"{"id":"1","payload_base64":"/wA=","ingest_time_ms":0}"#
        );
    }
}
