//! Reads and writes CSV records (RFC 4180, with any single-byte delimiter).
//!
//! A quote opens a quoted field only at the start of the field; elsewhere it is an ordinary
//! character. A quoted field ends at its closing quote, and any text between that quote and the
//! next delimiter is appended to the field.

use std::borrow::Cow;

use hermod_sdk::ConfigProblems;
use memchr::{memchr, memchr2, memchr3};
use serde_json::Value;

use super::formula;
#[doc(hidden)]
pub use crate::compat::records_csv::*;

/// The delimiter, quote and line terminator of a CSV file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CsvDialect {
    /// The field delimiter.
    pub separator: u8,
    /// Whether a space after the delimiter is part of the delimiter.
    pub spaced: bool,
    /// The character that encloses fields containing delimiters or line breaks.
    pub quote: Option<u8>,
    /// The last byte of a line.
    pub line_end: u8,
}

impl From<u8> for CsvDialect {
    fn from(separator: u8) -> Self {
        Self {
            separator,
            spaced: false,
            quote: Some(b'"'),
            line_end: b'\n',
        }
    }
}

impl CsvDialect {
    /// Returns whether a field starts right after `before`, which must not be empty.
    fn begins_field(self, before: &[u8]) -> bool {
        match before {
            [.., last] if *last == self.separator => true,
            [.., last, b' '] => self.spaced && *last == self.separator,
            _ => false,
        }
    }
}

/// One field of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CsvField<'a> {
    /// The text without its quotes.
    pub text: Cow<'a, [u8]>,
    /// Whether the field was quoted, which distinguishes an empty string from null.
    pub quoted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ScanState {
    // At the start of a field, where a quote opens a quoted field.
    Start,
    Plain,
    Quoted,
    // After a quote inside a quoted field: either the first half of an escaped quote or the closing
    // quote.
    Closing,
    // After a backslash that escapes the next byte of a quoted field.
    Escaped,
}

/// Incrementally finds record boundaries in CSV data.
#[derive(Clone, Copy, Debug)]
pub struct CsvScanner {
    dialect: CsvDialect,
    state: ScanState,
    scanned: usize,
    quote: QuotedSpan,
    /// Whether a backslash escapes the next byte within quotes.
    pub(super) has_escapes: bool,
}

/// The position of a quoted field, in bytes from the start of its record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotedSpan {
    /// Offset of the opening quote.
    pub open: usize,
    /// Whether the field spans a line break.
    is_multiline: bool,
}

/// The result of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanEvent {
    /// The record ends after this many of the given bytes.
    End(usize),
    /// A multiline quoted field has text after its apparent closing quote. That quote may instead
    /// open another field, in which case the first one is unterminated.
    Doubt(QuotedSpan),
}

impl CsvScanner {
    /// Creates a scanner positioned at the start of a record.
    pub fn new(dialect: impl Into<CsvDialect>) -> Self {
        Self {
            dialect: dialect.into(),
            state: ScanState::Start,
            scanned: 0,
            quote: QuotedSpan::default(),
            has_escapes: false,
        }
    }

    /// Returns to the start of a record.
    pub(super) fn reset(&mut self) {
        *self = Self {
            has_escapes: self.has_escapes,
            ..Self::new(self.dialect)
        };
    }

    /// Scans `bytes` to the end of the next record and returns the number of bytes consumed,
    /// including the line break. If the record does not end, consumes all bytes and returns `None`.
    pub fn end(&mut self, bytes: &[u8]) -> Option<usize> {
        let start = self.scanned;
        loop {
            let consumed = self.scanned - start;
            match self.find(&bytes[consumed..])? {
                ScanEvent::End(length) => return Some(consumed + length),
                ScanEvent::Doubt(_) => {}
            }
        }
    }

    /// Returns how many bytes of the record were scanned.
    pub fn scanned(&self) -> usize {
        self.scanned
    }

    /// Returns the quoted field that the scanner is currently inside, if any.
    pub fn within(&self) -> Option<QuotedSpan> {
        matches!(self.state, ScanState::Quoted | ScanState::Escaped).then_some(self.quote)
    }

    /// Scans `bytes` up to the next event. The scanner resets itself at the end of a record.
    pub fn find(&mut self, bytes: &[u8]) -> Option<ScanEvent> {
        let CsvDialect {
            separator,
            quote,
            line_end,
            ..
        } = self.dialect;
        let mut offset = 0;
        while offset < bytes.len() {
            let rest = &bytes[offset..];
            match self.state {
                ScanState::Quoted | ScanState::Escaped => {
                    let Some(length) = self.scan_quoted(rest) else {
                        break;
                    };
                    offset += length;
                }
                ScanState::Closing => {
                    let next = rest[0];
                    offset += 1;
                    self.state = ScanState::Plain;
                    if Some(next) == quote {
                        self.state = ScanState::Quoted;
                    } else if next == separator {
                        self.state = ScanState::Start;
                    } else if next == line_end {
                        return Some(self.finish_record(offset));
                    } else if self.quote.is_multiline && next != b'\r' {
                        self.scanned += offset;
                        return Some(ScanEvent::Doubt(self.quote));
                    }
                }
                ScanState::Start if Some(rest[0]) == quote => {
                    self.open_quote(offset);
                    offset += 1;
                }
                ScanState::Start | ScanState::Plain => {
                    let special = match quote {
                        Some(quote) => memchr2(line_end, quote, rest),
                        None => memchr(line_end, rest),
                    };
                    let before = &rest[..special.unwrap_or(rest.len())];
                    let starts_field = match before {
                        [] => false,
                        // The previous chunk ended with the delimiter.
                        [b' '] if self.dialect.spaced && self.state == ScanState::Start => true,
                        _ => self.dialect.begins_field(before),
                    };
                    self.state = if starts_field {
                        ScanState::Start
                    } else {
                        ScanState::Plain
                    };
                    let Some(length) = special else {
                        break;
                    };
                    offset += length;
                    if bytes[offset] == line_end {
                        return Some(self.finish_record(offset + 1));
                    }
                    if starts_field {
                        self.open_quote(offset);
                    }
                    offset += 1;
                }
            }
        }
        self.scanned += bytes.len();
        None
    }

    fn finish_record(&mut self, length: usize) -> ScanEvent {
        self.reset();
        ScanEvent::End(length)
    }

    fn open_quote(&mut self, offset: usize) {
        self.state = ScanState::Quoted;
        self.quote = QuotedSpan {
            open: self.scanned + offset,
            is_multiline: false,
        };
    }

    /// Scans inside a quoted field and returns the number of bytes consumed, or `None` if the state
    /// did not change.
    fn scan_quoted(&mut self, rest: &[u8]) -> Option<usize> {
        let quote = self.dialect.quote?;
        if self.state == ScanState::Escaped {
            self.state = ScanState::Quoted;
            return Some(1);
        }

        let offset = if self.has_escapes {
            memchr3(quote, self.dialect.line_end, b'\\', rest)?
        } else if self.quote.is_multiline {
            memchr(quote, rest)?
        } else {
            memchr2(quote, self.dialect.line_end, rest)?
        };
        if rest[offset] == quote {
            self.state = ScanState::Closing;
        } else if rest[offset] == b'\\' {
            self.state = ScanState::Escaped;
        } else {
            self.quote.is_multiline = true;
        }
        Some(offset + 1)
    }
}

/// An iterator over the fields of one record.
pub struct CsvFields<'a> {
    dialect: CsvDialect,
    // `None` after the last field.
    rest: Option<&'a [u8]>,
}

impl<'a> CsvFields<'a> {
    /// Splits one record, with or without its line break.
    pub fn of(record: &'a [u8], dialect: impl Into<CsvDialect>) -> Self {
        Self {
            dialect: dialect.into(),
            rest: Some(without_line_break(record)),
        }
    }
}

impl<'a> Iterator for CsvFields<'a> {
    type Item = CsvField<'a>;

    fn next(&mut self) -> Option<CsvField<'a>> {
        let rest = self.rest?;
        let (field, used) = parse_field(rest, self.dialect);
        self.rest = rest.get(used + 1..);
        if self.dialect.spaced {
            self.rest = self
                .rest
                .map(|rest| rest.strip_prefix(b" ").unwrap_or(rest));
        }
        Some(field)
    }
}

/// Splits one record, with or without its line break, into fields.
pub fn fields(record: &[u8], dialect: impl Into<CsvDialect>) -> Vec<CsvField<'_>> {
    CsvFields::of(record, dialect).collect()
}

/// Splits a record, treating the unterminated quote at `open_quote` as an ordinary character.
pub fn fields_with_open_quote(
    record: &[u8],
    dialect: CsvDialect,
    open_quote: Option<usize>,
) -> Vec<CsvField<'_>> {
    let Some(open) = open_quote else {
        return fields(record, dialect);
    };
    let mut parsed = fields(&record[..open], dialect);
    // Drop the empty field that ends at the quote.
    parsed.pop();
    let unquoted = CsvDialect {
        quote: None,
        ..dialect
    };
    parsed.extend(CsvFields::of(&record[open..], unquoted));
    parsed
}

/// Returns whether two records have the same field values, ignoring quoting, line breaks and byte
/// order marks.
pub fn fields_equal(a: &[u8], b: &[u8], delimiter: u8) -> bool {
    let texts = |record| {
        fields(strip_bom(record), delimiter)
            .into_iter()
            .map(|field| field.text)
    };
    texts(a).eq(texts(b))
}

/// Strips a leading UTF-8 byte order mark.
pub fn strip_bom(text: &[u8]) -> &[u8] {
    text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text)
}

/// Strips a trailing LF or CRLF.
pub fn without_line_break(record: &[u8]) -> &[u8] {
    let line = record.strip_suffix(b"\n").unwrap_or(record);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// Returns the first field and its encoded length in bytes.
fn parse_field(bytes: &[u8], dialect: CsvDialect) -> (CsvField<'_>, usize) {
    let field_end = |bytes: &[u8]| memchr(dialect.separator, bytes).unwrap_or(bytes.len());
    let quote = dialect.quote.filter(|quote| bytes.first() == Some(quote));
    let Some(quote) = quote else {
        let end = field_end(bytes);
        let field = CsvField {
            text: Cow::Borrowed(&bytes[..end]),
            quoted: false,
        };
        return (field, end);
    };
    let inner = &bytes[1..];
    let mut text = Cow::Borrowed(&inner[..0]);
    let mut offset = 0;
    loop {
        let quote_offset = memchr(quote, &inner[offset..]);
        let end = quote_offset.map_or(inner.len(), |length| offset + length);
        append(&mut text, &inner[offset..end]);
        if inner.get(end + 1) == Some(&quote) {
            append(&mut text, &inner[end..=end]);
            offset = end + 2;
            continue;
        }
        // The delimiter usually follows the closing quote directly.
        let after = inner.get(end + 1..).unwrap_or_default();
        let tail = field_end(after);
        append(&mut text, &after[..tail]);
        let used = (end + 2).min(bytes.len()) + tail;
        return (CsvField { text, quoted: true }, used);
    }
}

fn append<'a>(text: &mut Cow<'a, [u8]>, piece: &'a [u8]) {
    if text.is_empty() {
        *text = Cow::Borrowed(piece);
    } else if !piece.is_empty() {
        text.to_mut().extend_from_slice(piece);
    }
}

/// Appends a field, quoting it if necessary. An empty string is quoted to distinguish it from null.
pub fn push_text(record: &mut Vec<u8>, text: &[u8], delimiter: u8) {
    let needs_quoting = |byte: &u8| matches!(byte, b'"' | b'\n' | b'\r') || *byte == delimiter;
    if !text.is_empty() && !text.iter().any(needs_quoting) {
        record.extend_from_slice(text);
        return;
    }
    record.push(b'"');
    for &byte in text {
        if byte == b'"' {
            record.push(b'"');
        }
        record.push(byte);
    }
    record.push(b'"');
}

/// Appends a row without a line terminator.
pub fn push_row<'a>(
    row: &mut Vec<u8>,
    cells: impl ExactSizeIterator<Item = Option<Cow<'a, str>>>,
    delimiter: u8,
) {
    let single = cells.len() == 1;
    for (index, cell) in cells.enumerate() {
        if index > 0 {
            row.push(delimiter);
        }
        match cell {
            Some(cell) => push_text(row, cell.as_bytes(), delimiter),
            // A row of one empty field would be an empty line, which readers skip.
            None if single => push_text(row, b"", delimiter),
            None => {}
        }
    }
}

/// Formats a value as a field: `None` for null or missing values, JSON for arrays and objects.
pub fn cell(value: Option<&Value>, guard_formulas: bool) -> Option<Cow<'_, str>> {
    match value? {
        Value::Null => None,
        Value::String(text) if guard_formulas => Some(formula::guard(text)),
        Value::String(text) => Some(Cow::Borrowed(text)),
        // Numbers must stay numeric, and no other JSON value can start a formula.
        other => Some(Cow::Owned(other.to_string())),
    }
}

/// Reports a problem unless `delimiter` is a single ASCII character that can separate fields.
pub fn check_delimiter(delimiter: &str, problems: &mut ConfigProblems) {
    let [byte] = delimiter.as_bytes() else {
        problems.add("/delimiter", "must be one ASCII character");
        return;
    };
    if !byte.is_ascii() || matches!(byte, b'"' | b'\n' | b'\r' | 0) {
        problems.add("/delimiter", "cannot be a quote or a line break");
    }
}

#[cfg(test)]
mod tests;
