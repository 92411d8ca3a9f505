//! Finds record boundaries.

use std::ops::Range;

use super::csv::{
    self, CsvDialect, CsvFields, CsvScanner, QuotedSpan, ScanEvent, without_line_break,
};
use super::{
    RecordFormat,
    detected::{Compression, DetectedFormat, JsonLayout},
    json::JsonScanner,
};
#[doc(hidden)]
pub use crate::compat::records_record::*;

/// The UTF-8 byte order mark.
pub const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";
/// Minimum run of zero bytes before a record that is skipped as a file hole. Text never contains
/// that many.
pub const HOLE_BYTES_MIN: usize = 4;

/// The location of a record in the unread bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordSpan {
    /// Number of bytes to consume, including separators around the record.
    pub length: usize,
    /// Byte range of the record itself.
    pub record: Range<usize>,
    /// Offset of an unterminated opening quote in the record, if any.
    pub open_quote: Option<usize>,
}

impl RecordSpan {
    /// Creates a span with no trailing separator.
    pub fn of(record: Range<usize>) -> Self {
        Self {
            length: record.end,
            record,
            open_quote: None,
        }
    }

    /// Creates the span of a line whose `length` includes the line break.
    fn line(unread: &[u8], length: usize) -> Self {
        Self {
            length,
            ..Self::of(0..without_line_break(&unread[..length]).len())
        }
    }
}

/// The kind of records in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextRecordKind {
    /// A line.
    Line,
    /// A row of a table.
    Row(CsvDialect),
    /// A JSON value.
    Json(JsonLayout),
}

impl TextRecordKind {
    /// Returns the record kind for the configured and the detected format.
    pub fn of(format: RecordFormat, detected: &DetectedFormat) -> Self {
        match format {
            _ if detected.compression == Compression::Workbook => Self::Row(detected.dialect()),
            _ if detected.compression.is_typed() => Self::Line,
            RecordFormat::Csv => Self::Row(detected.dialect()),
            RecordFormat::Ndjson if detected.layout != JsonLayout::Lines => {
                Self::Json(detected.layout)
            }
            RecordFormat::Ndjson | RecordFormat::Raw => Self::Line,
        }
    }
}

/// Incrementally finds record boundaries without rescanning bytes.
pub struct RecordSplitter {
    line_end: u8,
    kind: SplitterState,
    // The last result, cached until the splitter is reset.
    cached_span: Option<RecordSpan>,
}

enum SplitterState {
    Lines {
        scanned: usize,
    },
    Rows {
        dialect: CsvDialect,
        scanner: CsvScanner,
    },
    Json(JsonScanner),
}

impl RecordSplitter {
    /// Creates a splitter positioned at the start of a file or after a record.
    pub fn new(kind: TextRecordKind, line_end: u8, is_behind_record: bool) -> Self {
        let kind = match kind {
            TextRecordKind::Line => SplitterState::Lines { scanned: 0 },
            TextRecordKind::Row(dialect) => SplitterState::Rows {
                dialect,
                scanner: CsvScanner::new(dialect),
            },
            TextRecordKind::Json(layout) => {
                SplitterState::Json(JsonScanner::new(layout, is_behind_record))
            }
        };
        Self {
            line_end,
            kind,
            cached_span: None,
        }
    }

    /// Like [`Self::new`], for the line ends and escapes of a file.
    pub(super) fn for_format(
        kind: TextRecordKind,
        format: &DetectedFormat,
        is_behind_record: bool,
    ) -> Self {
        let mut splitter = Self::new(kind, format.line_end.byte(), is_behind_record);
        if let SplitterState::Rows { scanner, .. } = &mut splitter.kind {
            *scanner = format.row_scanner();
        }
        splitter
    }

    /// Returns the first complete record in `unread`, which must start at the same position until
    /// [`RecordSplitter::reset`] is called. `width` is the number of fields per row, if known.
    pub fn next(&mut self, unread: &[u8], width: Option<usize>) -> Option<RecordSpan> {
        if self.cached_span.is_none() {
            self.cached_span = match &mut self.kind {
                SplitterState::Lines { scanned } => {
                    let unscanned = unread.get(*scanned..).unwrap_or_default();
                    let length = line_end(unscanned, self.line_end).map(|length| *scanned + length);
                    *scanned = unread.len();
                    length.map(|length| RecordSpan::line(unread, length))
                }
                SplitterState::Rows { dialect, scanner } => {
                    next_row(scanner, *dialect, unread, width)
                }
                SplitterState::Json(json_scanner) => json_scanner.next(unread),
            };
        }
        self.cached_span.clone()
    }

    /// Returns the row with an unterminated quote, if one can be identified. `unread` must not
    /// contain a complete record.
    pub fn row_with_open_quote(
        &mut self,
        unread: &[u8],
        width: Option<usize>,
        lookahead: QuoteLookahead,
    ) -> Option<RecordSpan> {
        let SplitterState::Rows { dialect, scanner } = &self.kind else {
            return None;
        };
        let quoted = scanner.within()?;
        self.cached_span = unterminated_row(quoted, *dialect, unread, width, lookahead);
        self.cached_span.clone()
    }

    /// Returns whether the bytes scanned so far end inside a quoted CSV field.
    pub(super) fn is_in_quotes(&self) -> bool {
        matches!(&self.kind, SplitterState::Rows { scanner, .. } if scanner.within().is_some())
    }

    /// Returns the remainder at the end of the file and whether it ends inside a value.
    pub fn rest(&mut self, unread: &[u8]) -> (RecordSpan, bool) {
        let (rest, is_open) = match &self.kind {
            SplitterState::Json(values) => values.rest(unread),
            SplitterState::Rows { scanner, .. } => (
                RecordSpan::line(unread, unread.len()),
                scanner.within().is_some(),
            ),
            SplitterState::Lines { .. } => (RecordSpan::line(unread, unread.len()), false),
        };
        self.cached_span = Some(rest.clone());
        (rest, is_open)
    }

    /// Skips the buffered part of a record. Returns the number of bytes skipped and whether the
    /// record ended.
    pub fn skip(&mut self, unread: &[u8]) -> (usize, bool) {
        if let SplitterState::Json(values) = &mut self.kind {
            return values.skip(unread);
        }
        let end = line_end(unread, self.line_end);
        (end.unwrap_or(unread.len()), end.is_some())
    }

    /// Resets the splitter for the next record.
    pub fn reset(&mut self) {
        self.cached_span = None;
        match &mut self.kind {
            SplitterState::Lines { scanned } => *scanned = 0,
            SplitterState::Rows { scanner, .. } => scanner.reset(),
            SplitterState::Json(values) => values.reset(),
        }
    }
}

/// Returns the length of the first line, line break included.
pub fn line_end(bytes: &[u8], terminator: u8) -> Option<usize> {
    memchr::memchr(terminator, bytes).map(|offset| offset + 1)
}

fn next_row(
    scanner: &mut CsvScanner,
    dialect: CsvDialect,
    unread: &[u8],
    width: Option<usize>,
) -> Option<RecordSpan> {
    loop {
        let saved = *scanner;
        let start = saved.scanned();
        let unscanned = unread.get(start..).unwrap_or_default();
        match scanner.find(unscanned)? {
            ScanEvent::End(length) => return Some(RecordSpan::line(unread, start + length)),
            ScanEvent::Doubt(quoted) => {
                let offset = scanner.scanned();
                let Some(length) = line_end(&unread[offset..], dialect.line_end) else {
                    // The rest of the line decides.
                    *scanner = saved;
                    return None;
                };
                let row = unterminated_row(
                    quoted,
                    dialect,
                    &unread[..offset + length],
                    width,
                    QuoteLookahead::Some,
                );
                if row.is_some() {
                    return row;
                }
            }
        }
    }
}

/// How much input is available after a possibly unterminated quote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuoteLookahead {
    /// The rest of the input.
    All,
    /// As much input as will be examined.
    Some,
    /// Part of a growing file, where later data may still close the quote.
    Growing,
}

/// Number of lines to examine after an open quote.
const LINES_AFTER_QUOTE: usize = 100;
/// Number of rows that must follow an open quote in a growing file. Writers emit a record in one
/// write, or nearly so.
const ROWS_WHILE_GROWING: usize = 20;

/// Distinguishes a multiline field from an unterminated quote, which is followed by well-formed
/// rows.
fn unterminated_row(
    quoted: QuotedSpan,
    dialect: CsvDialect,
    unread: &[u8],
    width: Option<usize>,
    lookahead: QuoteLookahead,
) -> Option<RecordSpan> {
    let open = quoted.open;
    let length = match line_end(&unread[open..], dialect.line_end) {
        Some(length) => open + length,
        None if lookahead == QuoteLookahead::All => unread.len(),
        None => return None,
    };
    let field_count = csv::fields_with_open_quote(&unread[..length], dialect, Some(open)).len();
    let width = width.unwrap_or(field_count);
    let (mut rows, mut lines, mut rest) = (0, 0, &unread[length..]);
    while !rest.is_empty() && lines < LINES_AFTER_QUOTE {
        let end = match line_end(rest, dialect.line_end) {
            Some(end) => end,
            None if lookahead == QuoteLookahead::All => rest.len(),
            None => break,
        };
        let line = without_line_break(&rest[..end]);
        rest = &rest[end..];
        if !line.is_empty() {
            lines += 1;
            rows += usize::from(CsvFields::of(line, dialect).count() == width);
        }
    }
    let is_open = match lookahead {
        QuoteLookahead::All => lines == 0 || 2 * rows > lines,
        QuoteLookahead::Some => 2 * rows > lines,
        QuoteLookahead::Growing => width > 1 && rows == lines && rows >= ROWS_WHILE_GROWING,
    };
    let row = RecordSpan {
        open_quote: Some(open),
        ..RecordSpan::line(unread, length)
    };
    is_open.then_some(row)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_record_once_complete() {
        let kind = TextRecordKind::Row(b','.into());
        let mut splitter = RecordSplitter::new(kind, b'\n', false);
        assert_eq!(splitter.next(b"1,\"a\n", None), None);
        assert_eq!(splitter.next(b"1,\"a\nb\"", None), None);
        for _ in 0..2 {
            let span = splitter.next(b"1,\"a\nb\"\n2", None).unwrap();
            assert_eq!((span.length, span.record), (8, 0..7));
        }
    }
}
