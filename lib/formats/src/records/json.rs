//! Detects the layout of a JSON file and finds value boundaries when values are not one per line.

use memchr::memchr2;
use serde::de::IgnoredAny;
use serde_json::{Deserializer, error::Category};

use super::{
    detected::JsonLayout,
    record::{RecordSpan, UTF8_BOM, line_end},
    sample::RecordFormatError,
};
#[doc(hidden)]
pub use crate::compat::records_json::*;

/// Detects the layout of a JSON file from `text`, its first bytes. Returns `None` if more input is
/// needed.
///
/// # Errors
/// Fails if a multiline value is invalid JSON.
pub fn layout(
    text: &[u8],
    end_byte: u8,
    at_eof: bool,
) -> Result<Option<JsonLayout>, RecordFormatError> {
    let candidate = match text.trim_ascii_start().first() {
        None => return Ok(at_eof.then_some(JsonLayout::Lines)),
        Some(b'{') => JsonLayout::Values,
        Some(b'[') => JsonLayout::Array,
        // In a JSON text sequence (RFC 7464), each value is preceded by this record separator.
        Some(b'\x1e') => return Ok(Some(JsonLayout::Values)),
        Some(_) => return Ok(Some(JsonLayout::Lines)),
    };
    let leading_bytes = text.len() - text.trim_ascii_start().len();
    let values = &text[leading_bytes..];
    let (first, rest) = match line_end(values, end_byte) {
        Some(length) => values.split_at(length),
        None if at_eof => (values, &values[..0]),
        // A closed array cannot continue on another line.
        None => return Ok(is_array_of_objects(values).then_some(candidate)),
    };
    if is_json(first) {
        let is_array = rest.trim_ascii_start().is_empty() && is_array_of_objects(first);
        return Ok(Some(if is_array {
            candidate
        } else {
            JsonLayout::Lines
        }));
    }
    let Some(invalid) = InvalidJsonValue::find(without_partial_token(values), candidate) else {
        return Ok(Some(candidate));
    };
    // An invalid line is delivered unchanged, unless its value continues on the next line.
    let next_line = &rest[..line_end(rest, end_byte).unwrap_or(rest.len())];
    let continues =
        is_unterminated(first) && (candidate == JsonLayout::Array || !is_json(next_line));
    if invalid.start < first.len() && !continues {
        return Ok(Some(JsonLayout::Lines));
    }
    Err(invalid.to_error(text, leading_bytes, end_byte))
}

/// Removes the number, literal or character in which a sample ends. The parser reports `12.` as an
/// invalid number rather than as incomplete input.
pub(super) fn without_partial_token(text: &[u8]) -> &[u8] {
    let last_boundary = text
        .iter()
        .rposition(|byte| byte.is_ascii_whitespace() || b"{}[],:\"".contains(byte));
    last_boundary.map_or(text, |last| &text[..=last])
}

/// Returns the number of the first complete line in `text` that is not valid JSON.
pub fn first_invalid_line(text: &[u8], end_byte: u8) -> Option<u32> {
    let (mut rest, mut number) = (text, 1);
    while let Some(length) = line_end(rest, end_byte) {
        let line = rest[..length].trim_ascii();
        let line = line.strip_prefix(UTF8_BOM).unwrap_or(line);
        if !line.is_empty() && !is_json(line) {
            return Some(number);
        }
        rest = &rest[length..];
        number += 1;
    }
    None
}

fn is_json(text: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(text).is_ok()
}

/// Returns whether `text` is an array of objects or an empty array.
pub fn is_array_of_objects(text: &[u8]) -> bool {
    let inner = text
        .trim_ascii_start()
        .strip_prefix(b"[")
        .unwrap_or_default();
    matches!(inner.trim_ascii_start().first(), Some(b'{' | b']')) && is_json(text)
}

/// Returns whether a line starts a value without ending it.
fn is_unterminated(line: &[u8]) -> bool {
    let inner = line.get(1..).unwrap_or_default().trim_ascii_start();
    let starts_value = matches!(inner.first(), None | Some(b'"' | b'{' | b'['));
    starts_value
        && JsonScanner::new(JsonLayout::Values, false)
            .next(line)
            .is_none()
}

/// The location and cause of a JSON syntax error.
struct InvalidJsonValue {
    /// Offset at which the value starts.
    start: usize,
    error: serde_json::Error,
}

impl InvalidJsonValue {
    /// Finds the first invalid value in `text`, which may be truncated.
    fn find(text: &[u8], layout: JsonLayout) -> Option<Self> {
        let is_array = layout == JsonLayout::Array;
        let mut start = usize::from(is_array);
        loop {
            let rest = text.get(start..)?;
            start += rest.len() - rest.trim_ascii_start().len();
            let rest = text.get(start..)?;
            if is_array && rest.first() == Some(&b']') {
                return None;
            }
            let mut values = Deserializer::from_slice(rest).into_iter::<IgnoredAny>();
            match values.next()? {
                Ok(_) => {}
                Err(error) if error.classify() == Category::Eof => return None,
                Err(error) => {
                    return Some(Self { start, error });
                }
            }
            start += values.byte_offset();
            let rest = text.get(start..)?;
            let whitespace = rest.len() - rest.trim_ascii_start().len();
            // Values outside an array may also be followed by a comma.
            start += whitespace + usize::from(rest.get(whitespace) == Some(&b','));
        }
    }

    fn to_error(&self, text: &[u8], leading_bytes: usize, end_byte: u8) -> RecordFormatError {
        let lines_before =
            memchr::memchr_iter(end_byte, &text[..leading_bytes + self.start]).count();
        let number = lines_before + self.error.line();
        let mut lines = text.split(|&byte| byte == end_byte);
        let line_start: usize = lines
            .by_ref()
            .take(number - 1)
            .map(|line| line.len() + 1)
            .sum();
        let line = lines.next().unwrap_or_default();
        let excerpt = String::from_utf8_lossy(line.trim_ascii());
        let excerpt: String = excerpt.chars().take(60).collect();
        let column = line.len().min(self.error.column().saturating_sub(1));
        let before = text[..line_start + column].trim_ascii_end();
        let is_closing_bracket =
            line[column..].starts_with(b"}") || line[column..].starts_with(b"]");
        let error = self.error.to_string();
        let cause = if is_closing_bracket && before.ends_with(b",") {
            "trailing comma"
        } else {
            error.split(" at line ").next().unwrap_or_default()
        };
        let message = format!(
            "invalid JSON: {cause}. Fix it, or set `json_layout` to read the values without validation"
        );
        RecordFormatError::other(u32::try_from(number).ok(), message).about(excerpt)
    }
}

/// Finds the boundaries of concatenated JSON values or of the items of an array.
pub struct JsonScanner {
    is_array: bool,
    // Whether the scanner is between the array's brackets.
    inside: bool,
    scanned: usize,
    value: Option<PartialJsonValue>,
}

/// A value whose end has not been found yet.
#[derive(Clone, Copy)]
struct PartialJsonValue {
    start: usize,
    depth: usize,
    in_string: bool,
}

impl JsonScanner {
    /// Creates a scanner positioned at the start of a file or after one of its values.
    pub fn new(layout: JsonLayout, is_after_value: bool) -> Self {
        Self {
            is_array: layout == JsonLayout::Array,
            inside: is_after_value,
            scanned: 0,
            value: None,
        }
    }

    /// Returns the span of the next complete value, including any bytes that precede it.
    pub fn next(&mut self, unread: &[u8]) -> Option<RecordSpan> {
        while let Some(&byte) = unread.get(self.scanned) {
            let offset = self.scanned;
            self.scanned += 1;
            let Some(mut value) = self.value else {
                self.scan_between_values(offset, byte);
                continue;
            };
            if value.in_string {
                let special = memchr2(b'"', b'\\', &unread[offset..]);
                let Some(length) = special else {
                    self.scanned = unread.len();
                    return None;
                };
                if unread[offset + length] == b'\\' {
                    if unread.len() < offset + length + 2 {
                        self.scanned = offset + length;
                        return None;
                    }
                    self.scanned = offset + length + 2;
                    continue;
                }
                self.scanned = offset + length + 1;
                value.in_string = false;
                self.value = Some(value);
                if value.depth == 0 {
                    return Some(RecordSpan::of(value.start..self.scanned));
                }
                continue;
            }
            match byte {
                b'"' if value.depth > 0 => value.in_string = true,
                b'{' | b'[' if value.depth > 0 => value.depth += 1,
                b'}' | b']' if value.depth > 1 => value.depth -= 1,
                b'}' | b']' if value.depth == 1 => {
                    return Some(RecordSpan::of(value.start..offset + 1));
                }
                // A number or literal ends where the next token starts.
                _ if value.depth == 0
                    && (byte.is_ascii_whitespace() || b",]}[{\"".contains(&byte)) =>
                {
                    return Some(RecordSpan::of(value.start..offset));
                }
                _ => {}
            }
            self.value = Some(value);
        }
        None
    }

    /// Returns the remainder at the end of the file and whether it ends inside a value.
    pub fn rest(&self, unread: &[u8]) -> (RecordSpan, bool) {
        let start = self.value.map_or(unread.len(), |value| value.start);
        let is_open = self
            .value
            .is_some_and(|value| value.depth > 0 || value.in_string);
        let span = RecordSpan {
            length: unread.len(),
            ..RecordSpan::of(start..unread.len())
        };
        (span, is_open)
    }

    /// Skips the buffered part of the next value. Returns the number of bytes skipped and whether
    /// the value ended.
    pub fn skip(&mut self, unread: &[u8]) -> (usize, bool) {
        if let Some(span) = self.next(unread) {
            return (span.length, true);
        }
        // The caller discards the skipped bytes.
        let length = self.scanned;
        self.scanned = 0;
        if let Some(value) = &mut self.value {
            value.start = 0;
        }
        (length, false)
    }

    /// Resets the scanner for the next value.
    pub fn reset(&mut self) {
        self.scanned = 0;
        self.value = None;
    }

    fn scan_between_values(&mut self, offset: usize, byte: u8) {
        match byte {
            b',' | b'\x1e' => {}
            _ if byte.is_ascii_whitespace() => {}
            b'[' if self.is_array && !self.inside => self.inside = true,
            b']' if self.is_array && self.inside => self.inside = false,
            _ => {
                self.value = Some(PartialJsonValue {
                    start: offset,
                    depth: usize::from(matches!(byte, b'{' | b'[')),
                    in_string: byte == b'"',
                });
            }
        }
    }
}
