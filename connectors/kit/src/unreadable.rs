//! Helpers for messages that a source cannot read exactly, which become dead letters (I13).

use std::fmt::Write as _;

use hermod_sdk::{Message, Payload, Text};

/// Returns bytes as text, with each byte that is not valid UTF-8 written as `\xNN`.
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            // Writing to a string cannot fail.
            write!(text, "\\x{byte:02x}").ok();
        }
    }
    text
}

/// Returns the dead letter for a message or object whose content is not available.
pub fn placeholder(id: impl Into<Text>, table: Text, reason: String) -> Message {
    Message::new(id, Payload::absent())
        .with_table(table)
        .with_unreadable(reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_invalid_bytes_are_escaped() {
        assert_eq!(escaped(b"Ren\xe9 \xc3\xa9\xff\xfe"), r"Ren\xe9 é\xff\xfe");
    }
}
