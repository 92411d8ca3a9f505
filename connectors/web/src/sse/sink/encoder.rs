//! Encodes messages as events.
//!
//! Source: HTML Living Standard, section 9.2.6, "Interpreting an event stream".

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;

/// Maximum size of an encoded event: the most that another cluster node can forward.
pub(crate) const EVENT_BYTES_MAX: usize = 16 << 20;

/// Event type for base64-encoded data.
const BINARY: &str = "event: binary\n";

/// Encodes data as an event, including the empty line that ends it. Returns `None` if it is too
/// large.
///
/// Clients join the lines with LF, regardless of the original line endings.
pub(crate) fn encode_event(data: &[u8]) -> Option<Bytes> {
    let Ok(text) = std::str::from_utf8(data) else {
        let length = BINARY.len() + base64::encoded_len(data.len(), true)? + 8;
        let fits = length <= EVENT_BYTES_MAX;
        return fits.then(|| format!("{BINARY}data: {}\n\n", STANDARD.encode(data)).into());
    };
    let breaks = memchr::memchr2_iter(b'\n', b'\r', data).count();
    let length = data.len() + (breaks + 1) * "data: \n".len() + 1;
    if length > EVENT_BYTES_MAX {
        return None;
    }
    let mut lines = String::with_capacity(length);
    let mut rest = Some(text);
    while let Some(text) = rest {
        let end = memchr::memchr2(b'\n', b'\r', text.as_bytes());
        let line = &text[..end.unwrap_or(text.len())];
        lines += "data: ";
        lines += line;
        lines.push('\n');
        rest = end.map(|end| {
            let remainder = &text[end..];
            remainder.strip_prefix("\r\n").unwrap_or(&remainder[1..])
        });
    }
    lines.push('\n');
    Some(lines.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::sse::source::parser::SseEventParser;

    /// Encodes data and parses it as a client would.
    fn round_trip(data: &[u8]) -> (String, Bytes) {
        let mut parser = SseEventParser::new(String::new(), usize::MAX);
        let mut events = parser.feed(&encode_event(data).unwrap());
        assert_eq!(events.len(), 1);
        let event = events.remove(0);
        (event.name, event.data)
    }

    #[test]
    fn prefixes_each_line_with_data_field() {
        for (data, lines) in [
            (&b"one"[..], "data: one\n\n"),
            (b"", "data: \n\n"),
            (
                b"a\nb\r\nc\rd\n",
                "data: a\ndata: b\ndata: c\ndata: d\ndata: \n\n",
            ),
            (b"\xff\x00", "event: binary\ndata: /wA=\n\n"),
        ] {
            assert_eq!(encode_event(data).unwrap(), lines);
        }
    }

    #[test]
    fn i9_rejects_events_too_large_to_forward() {
        assert!(encode_event(&vec![b'x'; EVENT_BYTES_MAX - 8]).is_some());
        assert!(encode_event(&vec![b'x'; EVENT_BYTES_MAX - 7]).is_none());
        assert!(encode_event(&vec![b'\n'; EVENT_BYTES_MAX / 4]).is_none());
        assert!(encode_event(&vec![0xff; EVENT_BYTES_MAX / 4 * 3]).is_none());
    }

    proptest! {
        #[test]
        fn round_trip_normalizes_line_breaks_to_lf(text in "[ a:\\n\\rdé\u{feff}]{0,40}") {
            let plain = text.replace("\r\n", "\n").replace('\r', "\n");
            prop_assert_eq!(round_trip(text.as_bytes()), ("message".to_owned(), Bytes::from(plain)));
        }
    }
}
