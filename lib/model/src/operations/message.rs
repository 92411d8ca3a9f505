//! Messages rendered for display. Payloads stay text, so numbers are never reparsed.

use std::collections::BTreeMap;

use hermod_sdk::{Message, Operation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{EncodedPayload, MessagePreview, PayloadTextEncoding};
use crate::{diagnostic::DocumentDiagnostic, mask};

/// A message rendered for display. Long messages are truncated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MessageView {
    /// Message ID.
    pub id: String,
    /// The operation that the message represents.
    pub operation: Operation,
    /// The ordering key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The source database, if the source provides one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<String>,
    /// The database schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
    /// The table, collection, topic or path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    /// Key-value metadata that accompanies the payload.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// The payload, byte for byte, unless `truncated` or `encoding` is set.
    pub payload: String,
    /// The encoding of `payload`. Absent for plain text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<PayloadTextEncoding>,
    /// Number of bytes cut from the ends of long values, mainly the payload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub truncated: Option<u64>,
    /// Ingest time, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<u64>,
}

impl MessageView {
    /// Renders a message preview.
    pub fn of(preview: &MessagePreview) -> Self {
        let message = &preview.message;
        let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let EncodedPayload { payload, encoding } = EncodedPayload::of(&message.payload.bytes());
        let metadata = message.metadata.iter();
        Self {
            id: message.id.to_string(),
            operation: message.operation,
            key: message
                .key
                .as_ref()
                .map(|key| String::from_utf8_lossy(key).into_owned()),
            database: non_empty(&message.database),
            schema: non_empty(&message.schema),
            table: non_empty(&message.table),
            metadata: metadata
                .map(|(name, value)| (name.to_string(), value.to_string()))
                .collect(),
            payload,
            encoding,
            truncated: (preview.left_out > 0).then_some(preview.left_out as u64),
            at_ms: u64::try_from(message.ingest_time_ms)
                .ok()
                .filter(|ingest_ms| *ingest_ms > 0),
        }
    }

    /// Masks the values of fields that look like credentials (I10).
    #[must_use]
    pub fn masked(mut self) -> Self {
        if self.encoding.is_none() {
            self.payload = mask::mask_credentials(&self.payload);
        }
        for (name, value) in &mut self.metadata {
            *value = if mask::is_credential(name) {
                mask::MASK.to_owned()
            } else {
                mask::mask_credentials(value)
            };
        }
        self
    }

    /// Returns whether the displayed ID, key or payload contains `text`.
    pub fn contains(&self, text: &str) -> bool {
        let key = self.key.as_deref().unwrap_or_default();
        [&self.id, key, &self.payload]
            .iter()
            .any(|part| part.contains(text))
    }
}

/// A sample message supplied by the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Sample")]
pub struct SampleMessageInput {
    /// The payload, as the source would produce it.
    pub payload: String,
    /// The encoding of `payload`. Omit for plain text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<PayloadTextEncoding>,
    /// Message ID. Defaults to `sample`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub id: Option<String>,
    /// The ordering key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub key: Option<String>,
    /// The operation that the message represents. Defaults to `event`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Operation>,
    /// The source database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub database: Option<String>,
    /// The database schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub schema: Option<String>,
    /// The table, collection, topic or path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub table: Option<String>,
    /// Key-value metadata that accompanies the payload.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

impl SampleMessageInput {
    /// Builds the message.
    ///
    /// # Errors
    /// Fails if the payload cannot be decoded, with a pointer into the sample.
    pub fn message(&self) -> Result<Message, DocumentDiagnostic> {
        let input = EncodedPayload {
            payload: self.payload.clone(),
            encoding: self.encoding,
        };
        let payload = input.into_bytes().ok_or_else(|| DocumentDiagnostic {
            pointer: "/payload".to_owned(),
            message: "must be valid base64".to_owned(),
            warning: false,
        })?;
        let text = |text: &Option<String>| text.clone().unwrap_or_default().into();
        let mut message = Message::new(self.id.as_deref().unwrap_or("sample"), payload);
        message.operation = self.operation.unwrap_or_default();
        message.database = text(&self.database);
        message.schema = text(&self.schema);
        message.table = text(&self.table);
        message.key = self.key.clone().map(Into::into);
        for (name, value) in &self.metadata {
            message.metadata.set(name.as_str(), value.as_str());
        }
        Ok(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(message: &Message, max_bytes: usize) -> MessageView {
        MessageView::of(&MessagePreview::of(message, max_bytes))
    }

    #[test]
    fn payload_is_rendered_verbatim() {
        let text = "{ \"n\": 9007199254740993, \"b\": 1E400, \"a\": 0.10 }";
        let rendered = view(&Message::new("m", text), 1000);
        assert_eq!((&*rendered.payload, rendered.truncated), (text, None));
        let binary = view(&Message::new("m", vec![0xff, 0]), 1000);
        assert_eq!(
            (&*binary.payload, binary.encoding),
            ("/wA=", Some(PayloadTextEncoding::Base64))
        );
    }

    #[test]
    fn long_payload_is_truncated_at_char_boundary() {
        let rendered = view(&Message::new("m", "ä".repeat(100)), 52);
        assert_eq!(rendered.encoding, None);
        assert_eq!(rendered.payload, "ä".repeat(25));
        assert_eq!(rendered.truncated, Some(150));
    }

    #[test]
    fn i10_masked_credentials_are_not_searchable() {
        let mut message = Message::new("m", r#"{"user":"ann","api_key":"sk-1"}"#);
        message.metadata.set("header.Authorization", "Bearer x");
        message.metadata.set("path", "/in");
        let rendered = view(&message, 1000).masked();
        assert_eq!(rendered.payload, r#"{"user":"ann","api_key":"***"}"#);
        assert_eq!(rendered.metadata["header.Authorization"], "***");
        assert_eq!(rendered.metadata["path"], "/in");
        assert!(rendered.holds("ann") && !rendered.holds("sk-1"));
    }

    #[test]
    fn sample_round_trips_through_view() {
        let input = SampleMessageInput {
            payload: "/wA=".to_owned(),
            encoding: Some(PayloadTextEncoding::Base64),
            id: Some("7".to_owned()),
            key: Some("k".to_owned()),
            operation: Some(Operation::Delete),
            database: None,
            schema: None,
            table: Some("orders".to_owned()),
            metadata: BTreeMap::from([("a".to_owned(), "b".to_owned())]),
        };
        let rendered = view(&input.message().unwrap(), 1000);
        assert_eq!(rendered.payload, input.payload);
        assert_eq!((Some(rendered.id), rendered.key), (input.id, input.key));
        assert_eq!(
            (rendered.operation, rendered.table),
            (Operation::Delete, input.table)
        );
        assert_eq!(rendered.metadata, input.metadata);
        let invalid = SampleMessageInput {
            payload: "?".to_owned(),
            ..serde_json::from_str(r#"{"payload":"","encoding":"base64"}"#).unwrap()
        };
        assert_eq!(invalid.message().unwrap_err().pointer, "/payload");
    }
}
