//! Size-limited copies of messages for display.

use bytes::Bytes;
use hermod_sdk::{Message, MessageMetadata, Text};

/// Maximum bytes shown of each short field of a message.
const TEXT_BYTES_MAX: usize = 4 << 10;

/// A truncated copy of a message. It does not keep the original's buffers alive.
#[derive(Clone, Debug)]
pub struct MessagePreview {
    /// The message without its position and `before` image. Fields and payload may be truncated.
    pub message: Message,
    /// Approximate number of bytes removed.
    pub left_out: usize,
}

impl MessagePreview {
    /// Maximum size of a preview, in bytes.
    pub const BYTES_MAX: usize = 64 << 10;

    /// Creates a preview of about the given maximum size in bytes.
    pub fn of(message: &Message, max: usize) -> Self {
        let mut truncator = PreviewTruncator {
            remaining: max,
            removed_bytes: 0,
        };
        let id = truncator.text(&message.id);
        let (database, schema) = (
            truncator.text(&message.database),
            truncator.text(&message.schema),
        );
        let table = truncator.text(&message.table);
        let key = message.key.as_ref().map(|key| truncator.bytes(key));
        let mut metadata = MessageMetadata::default();
        for (name, value) in message.metadata.iter() {
            let (name, value) = (truncator.text(name), truncator.text(value));
            if !name.is_empty() {
                metadata.set(name, value);
            }
        }
        // Read one extra byte to detect truncation.
        let head = message.payload.head(truncator.remaining + 1);
        let mut payload = &head[..];
        if head.len() > truncator.remaining {
            payload = trim_partial_char(&head[..truncator.remaining]);
            // The size of a value that has not been serialized yet is an estimate.
            truncator.removed_bytes += message.payload.size().saturating_sub(payload.len()).max(1);
        }
        Self {
            message: Message {
                id,
                operation: message.operation,
                database,
                schema,
                table,
                key,
                before: None,
                payload: Bytes::copy_from_slice(payload).into(),
                metadata,
                event_time_ms: message.event_time_ms,
                ingest_time_ms: message.ingest_time_ms,
                position: None,
            },
            left_out: truncator.removed_bytes,
        }
    }
}

/// Copies prefixes until a byte budget is exhausted.
struct PreviewTruncator {
    remaining: usize,
    removed_bytes: usize,
}

impl PreviewTruncator {
    fn consume(&mut self, length: usize, taken: usize) {
        self.remaining -= taken;
        self.removed_bytes += length - taken;
    }

    fn text(&mut self, text: &Text) -> Text {
        let len = text.floor_char_boundary(self.remaining.min(TEXT_BYTES_MAX));
        self.consume(text.len(), len);
        Text::from(&text[..len])
    }

    fn bytes(&mut self, bytes: &Bytes) -> Bytes {
        let len = bytes.len().min(self.remaining.min(TEXT_BYTES_MAX));
        self.consume(bytes.len(), len);
        Bytes::copy_from_slice(&bytes[..len])
    }
}

/// Removes a trailing partial UTF-8 character.
fn trim_partial_char(bytes: &[u8]) -> &[u8] {
    match std::str::from_utf8(bytes) {
        Err(error) if error.error_len().is_none() => &bytes[..error.valid_up_to()],
        _ => bytes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncates_long_message_and_reports_removed_bytes() {
        let mut message = Message::new("m", "ä".repeat(100)).with_key("key");
        message.metadata.set("a", "b");
        let full = MessagePreview::of(&message, 1000);
        assert_eq!((&full.message, full.left_out), (&message, 0));
        let exact = MessagePreview::of(&message, 206);
        assert_eq!((&exact.message, exact.left_out), (&message, 0));
        let truncated = MessagePreview::of(&message, 57);
        assert_eq!(truncated.message.payload.bytes(), "ä".repeat(25));
        assert_eq!(truncated.left_out, 150);
        let empty = MessagePreview::of(&message, 0);
        assert_eq!((empty.message.size(), empty.left_out), (96, 206));
    }

    #[test]
    fn truncates_modified_payload() {
        let mut message = Message::new("m", r#"{"a":"text"}"#);
        message.payload.value_mut().unwrap()["b"] = 1.into();
        let full = MessagePreview::of(&message, 1000);
        assert_eq!(full.message.payload.bytes(), r#"{"a":"text","b":1}"#);
        assert_eq!(full.left_out, 0);
        let truncated = MessagePreview::of(&message, 6);
        assert_eq!(truncated.message.payload.bytes(), r#"{"a":"#);
        assert!(truncated.left_out > 0);
    }
}
