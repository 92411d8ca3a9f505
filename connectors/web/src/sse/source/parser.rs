//! Incremental parser for server-sent events.
//!
//! Source: HTML Living Standard, section 9.2.6, "Interpreting an event stream".

use std::time::Duration;

use bytes::Bytes;

/// The byte order mark, which may precede the first line.
const BOM: &[u8] = b"\xef\xbb\xbf";

/// A parsed event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ParsedSseEvent {
    /// The event type, which defaults to `message`.
    pub(crate) name: String,
    pub(crate) data: Bytes,
    /// Whether the event had its own ID.
    pub(crate) has_id: bool,
    /// The last event ID so far, from which the stream resumes.
    pub(crate) last_id: String,
    /// Whether it exceeded the size limit, so that its data was discarded.
    pub(crate) is_too_long: bool,
}

/// Parses events from a stream that may be split at any byte.
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent states of the line and the event"
)]
pub(crate) struct SseEventParser {
    bytes_max: usize,
    /// The partial current line.
    line: Vec<u8>,
    /// Whether the last byte was CR, so that a following LF is part of the same line ending.
    after_cr: bool,
    seen_first_line: bool,
    /// Whether the rest of the current line is discarded.
    skips_line: bool,
    /// Whether the data of the current event is discarded.
    is_too_long: bool,
    name: Vec<u8>,
    /// The data lines so far, each followed by LF.
    data: Vec<u8>,
    has_id: bool,
    pub(crate) last_id: String,
    /// The reconnection delay requested by the server, if any.
    pub(crate) retry: Option<Duration>,
}

impl SseEventParser {
    /// Creates a parser for a stream that resumes after the given ID.
    pub(crate) fn new(last_id: String, bytes_max: usize) -> Self {
        Self {
            bytes_max,
            line: Vec::new(),
            after_cr: false,
            seen_first_line: false,
            skips_line: false,
            is_too_long: false,
            name: Vec::new(),
            data: Vec::new(),
            has_id: false,
            last_id,
            retry: None,
        }
    }

    /// Consumes the next bytes and returns the events that they complete.
    pub(crate) fn feed(&mut self, mut bytes: &[u8]) -> Vec<ParsedSseEvent> {
        let mut events = Vec::new();
        while !bytes.is_empty() {
            if std::mem::take(&mut self.after_cr) && bytes[0] == b'\n' {
                bytes = &bytes[1..];
                continue;
            }
            let end = memchr::memchr2(b'\n', b'\r', bytes);
            self.append(&bytes[..end.unwrap_or(bytes.len())]);
            let Some(end) = end else { break };
            self.after_cr = bytes[end] == b'\r';
            bytes = &bytes[end + 1..];
            let line = std::mem::take(&mut self.line);
            if !std::mem::take(&mut self.skips_line) {
                events.extend(self.process_line(&line));
            }
            // Reuse the allocation for the next line.
            self.line = line;
            self.line.clear();
        }
        events
    }

    /// Adds to the current line, within the limit (I9). The name and id of an oversized event are still read.
    fn append(&mut self, part: &[u8]) {
        if self.skips_line {
            return;
        }
        self.line.extend_from_slice(part);
        if self.line.len() + self.data.len() > self.bytes_max {
            self.is_too_long = true;
            self.data.clear();
        }
        if self.line.len() > self.bytes_max {
            self.skips_line = true;
            self.line.clear();
        }
    }

    /// Processes a line. An empty line completes an event.
    fn process_line(&mut self, mut line: &[u8]) -> Option<ParsedSseEvent> {
        if !std::mem::replace(&mut self.seen_first_line, true) {
            line = line.strip_prefix(BOM).unwrap_or(line);
        }
        if line.is_empty() {
            return self.finish_event();
        }
        let (field, value) = match memchr::memchr(b':', line) {
            Some(colon) => (&line[..colon], &line[colon + 1..]),
            None => (line, &b""[..]),
        };
        let value = value.strip_prefix(b" ").unwrap_or(value);
        match field {
            b"data" if !self.is_too_long => {
                self.data.extend_from_slice(value);
                self.data.push(b'\n');
            }
            b"event" => self.name = value.to_vec(),
            // An ID with control characters could not be sent back in `Last-Event-ID`.
            b"id"
                if !value
                    .iter()
                    .any(|byte| byte.is_ascii_control() && *byte != b'\t') =>
            {
                self.last_id = String::from_utf8_lossy(value).into_owned();
                self.has_id = true;
            }
            b"retry" if value.iter().all(u8::is_ascii_digit) => {
                let text = std::str::from_utf8(value).unwrap_or_default();
                self.retry = text.parse().ok().map(Duration::from_millis).or(self.retry);
            }
            // Comments, which start with a colon, and unknown fields.
            _ => {}
        }
        None
    }

    fn finish_event(&mut self) -> Option<ParsedSseEvent> {
        let (name, mut data) = (
            std::mem::take(&mut self.name),
            std::mem::take(&mut self.data),
        );
        let has_id = std::mem::take(&mut self.has_id);
        let is_too_long = std::mem::take(&mut self.is_too_long);
        if !is_too_long {
            data.pop()?;
        }
        Some(ParsedSseEvent {
            name: if name.is_empty() {
                "message".to_owned()
            } else {
                String::from_utf8_lossy(&name).into_owned()
            },
            data: data.into(),
            has_id,
            last_id: self.last_id.clone(),
            is_too_long,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;

    fn parse(chunks: &[&[u8]]) -> Vec<ParsedSseEvent> {
        let mut parser = SseEventParser::new(String::new(), 1000);
        let events = chunks.iter().map(|chunk| parser.feed(chunk));
        events.flatten().collect()
    }

    fn texts(stream: &str) -> Vec<(String, String, String)> {
        let text = |event: ParsedSseEvent| {
            let data = String::from_utf8(event.data.to_vec()).unwrap();
            (event.name, data, event.last_id)
        };
        parse(&[stream.as_bytes()]).into_iter().map(text).collect()
    }

    fn event(name: &str, data: &str, id: &str) -> (String, String, String) {
        (name.to_owned(), data.to_owned(), id.to_owned())
    }

    /// The examples from the standard.
    #[test]
    fn parses_examples_from_the_standard() {
        let stocks = "data: YHOO\ndata: +2\ndata: 10\n\n";
        assert_eq!(texts(stocks), [event("message", "YHOO\n+2\n10", "")]);
        let ids = ": test stream\n\ndata: first event\nid: 1\n\ndata:second event\nid\n\ndata:  third event\n\n";
        assert_eq!(
            texts(ids),
            [
                event("message", "first event", "1"),
                event("message", "second event", ""),
                event("message", " third event", "")
            ]
        );
        assert_eq!(
            texts("data\n\ndata\ndata\n\ndata:"),
            [event("message", "", ""), event("message", "\n", "")]
        );
        assert_eq!(texts("data:test\n\ndata: test\n\n").len(), 2);
        let named = "event: add\ndata: 73857293\n\nevent: remove\n\ndata: 1\n\n";
        assert_eq!(
            texts(named),
            [event("add", "73857293", ""), event("message", "1", "")]
        );
        assert_eq!(
            texts("id: 1\0\ndata: a\n\nid: 2\n\ndata: b\n\n"),
            [event("message", "a", ""), event("message", "b", "2")]
        );
        assert_eq!(texts("\u{feff}data: a\n\n"), [event("message", "a", "")]);
        assert_eq!(texts("Data: a\ndatas: b\n\n"), []);
    }

    #[test]
    fn ignores_non_numeric_retry() {
        let mut parser = SseEventParser::new(String::new(), 100);
        parser.feed(b"retry: 250\nretry: soon\nretry:\n");
        assert_eq!(parser.retry, Some(Duration::from_millis(250)));
    }

    #[test]
    fn i9_oversized_event_is_discarded_and_neighbors_are_read() {
        for data in [
            "data: 1234\n".repeat(200),
            format!("data: {}\n", "x".repeat(2000)),
        ] {
            let stream = format!("data: a\n\n{data}id: 2\n\ndata: c\n\n");
            for chunk_size in [1, 7, 5000] {
                let (mut parser, mut events) =
                    (SseEventParser::new(String::new(), 100), Vec::new());
                for bytes in stream.as_bytes().chunks(chunk_size) {
                    events.extend(parser.feed(bytes));
                    assert!(parser.line.len() + parser.data.len() <= 100);
                }
                let actual: Vec<_> = events
                    .iter()
                    .map(|event| (&event.data[..], &*event.last_id, event.is_too_long))
                    .collect();
                assert_eq!(
                    actual,
                    [(&b"a"[..], "", false), (b"", "2", true), (b"c", "2", false)]
                );
            }
        }
    }

    proptest! {
        #[test]
        fn parsing_is_independent_of_chunk_boundaries_and_line_endings(
            lines in vec(select(vec!["data: a", "data:b", "data", "id: 7", "id", "event: e", ": c", "", "", "retry: 5", "x"]), 0..30),
            ends in vec(select(vec!["\n", "\r", "\r\n"]), 30),
            cuts in vec(any::<prop::sample::Index>(), 0..8),
            mark in any::<bool>(),
        ) {
            let plain: String = lines.iter().flat_map(|line| [line, "\n"]).collect();
            let mut stream = if mark { BOM.to_vec() } else { Vec::new() };
            for (line, end) in lines.iter().zip(&ends) {
                stream.extend_from_slice(line.as_bytes());
                // An empty line ending in LF would be read as the second half of a CRLF.
                let is_half = line.is_empty() && *end == "\n" && stream.last() == Some(&b'\r');
                stream.extend_from_slice(if is_half { b"\r" } else { end.as_bytes() });
            }
            let mut cuts: Vec<_> = cuts.iter().map(|cut| cut.index(stream.len() + 1)).collect();
            cuts.extend([0, stream.len()]);
            cuts.sort_unstable();
            let pieces: Vec<_> = cuts.windows(2).map(|pair| &stream[pair[0]..pair[1]]).collect();
            prop_assert_eq!(parse(&pieces), parse(&[plain.as_bytes()]));
        }
    }
}
