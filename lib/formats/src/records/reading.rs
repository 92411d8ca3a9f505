//! Parses the records of one file after its format has been detected.

use std::io;

use hermod_sdk::{MessageMetadata, Text};

use super::{
    RecordFormat,
    columns::{CsvColumns, FieldCountMismatch},
    decimal_mark::DecimalMarkEvidence,
    detected::{Compression, DetectedFormat, Quote},
    options::RecordOptions,
    record::{QuoteLookahead, RecordSplitter, TextRecordKind, UTF8_BOM, line_end},
};
use super::{csv, fence};
#[doc(hidden)]
pub use crate::compat::records_reading::*;
use crate::postgres::block::{NULL_FIELD, escape, needs_escape};

/// Incremental access to the start of an input.
pub trait PrefixReader {
    /// Reads more input. Returns `false` at the end.
    fn more(&mut self) -> io::Result<bool>;

    /// Returns everything read so far.
    fn unread(&self) -> &[u8];
}

/// The parsing state of one file.
pub struct RecordParser {
    options: RecordOptions,
    /// The detected format, with configured options applied.
    pub manner: DetectedFormat,
    kind: TextRecordKind,
    /// Finds record boundaries.
    pub splitter: RecordSplitter,
    /// The columns of a table, once they are known.
    pub columns: Option<CsvColumns>,
    /// Number of lines to skip before the first record.
    pub above: u32,
    /// Whether valid non-ASCII UTF-8 has been seen.
    pub is_utf8: bool,
    /// Whether invalid UTF-8 has already been reported.
    pub said: bool,
    pub(crate) decimal_evidence: DecimalMarkEvidence,
    /// Whether the last row has an unquoted empty field that became an empty string.
    has_empty_field: bool,
}

/// The payload of a record.
pub struct RecordPayload {
    /// The payload.
    pub payload: Vec<u8>,
    /// Set if the row's field count differs from the number of columns.
    pub mismatch: Option<FieldCountMismatch>,
    /// Whether the record contains invalid UTF-8.
    pub is_damaged: bool,
}

impl RecordParser {
    /// Creates a parser positioned at the start of a file.
    pub fn begin(detected: DetectedFormat, options: RecordOptions) -> Self {
        let detected = detected.with_overrides(&options);
        let kind = TextRecordKind::of(options.format, &detected);
        let has_configured_columns = matches!(kind, TextRecordKind::Row(_)) && !options.has_header;
        Self {
            splitter: RecordSplitter::for_format(kind, &detected, false),
            columns: has_configured_columns.then(|| CsvColumns::configured(&options)),
            above: detected.above,
            options,
            manner: detected,
            kind,
            is_utf8: false,
            said: false,
            decimal_evidence: DecimalMarkEvidence::default(),
            has_empty_field: false,
        }
    }

    pub(crate) fn use_backslash_escapes(&mut self) {
        self.manner.quote = Quote::Backslash;
        self.splitter = RecordSplitter::for_format(self.kind, &self.manner, true);
    }

    /// Returns whether the next record is the header.
    pub fn is_header(&self) -> bool {
        matches!(self.kind, TextRecordKind::Row(_)) && self.columns.is_none()
    }

    /// Reads the header from the start of a file when resuming at a later position.
    pub fn skip_preamble(
        &mut self,
        mut text: impl PrefixReader,
        record_bytes_max: usize,
    ) -> io::Result<()> {
        let end_byte = self.manner.line_end.byte();
        while self.is_header() {
            let is_end = !text.more()?;
            let mut unread = text.unread();
            unread = unread.strip_prefix(UTF8_BOM).unwrap_or(unread);
            let mut preamble_lines = self.above;
            while preamble_lines > 0
                && let Some(length) = line_end(unread, end_byte)
            {
                unread = &unread[length..];
                preamble_lines -= 1;
            }
            if preamble_lines == 0 {
                self.splitter.reset();
                let must_decide = is_end || unread.len() > record_bytes_max;
                let lookahead = if is_end {
                    QuoteLookahead::All
                } else {
                    QuoteLookahead::Some
                };
                let mut span = self.splitter.next(unread, None);
                if span.is_none() && must_decide {
                    let row = self.splitter.row_with_open_quote(unread, None, lookahead);
                    span = Some(row.unwrap_or_else(|| self.splitter.rest(unread).0));
                }
                if let Some(span) = span {
                    let text = self.manner.text(&unread[span.record]);
                    self.columns = Some(CsvColumns::from_header(
                        &text,
                        span.open_quote,
                        &self.manner,
                        self.options.guarded_formulas,
                    ));
                }
            } else if is_end {
                self.columns = Some(CsvColumns::from_header(b"", None, &self.manner, false));
            }
        }
        self.above = 0;
        self.splitter = RecordSplitter::for_format(self.kind, &self.manner, true);
        Ok(())
    }

    /// Converts a record to a payload. Returns `None` for a blank record or the header.
    pub fn payload(&mut self, record: &[u8], open_quote: Option<usize>) -> Option<RecordPayload> {
        // An opening fence is among the lines above the first record.
        if self.manner.above > 0 && fence::is_closing(record) {
            return None;
        }

        let text = self.manner.text(record);
        // Converting to UTF-8 can shift the quote's offset.
        let open_quote = open_quote.map(|open| self.manner.text(&record[..open]).len());
        let TextRecordKind::Row(dialect) = self.kind else {
            let is_blank = text.iter().all(u8::is_ascii_whitespace);
            let is_raw = self.options.format == RecordFormat::Raw;
            return (is_raw || !is_blank).then(|| RecordPayload {
                is_damaged: !is_raw && !text.is_ascii() && str::from_utf8(&text).is_err(),
                payload: text.into_owned(),
                mismatch: None,
            });
        };
        let Some(columns) = &self.columns else {
            let columns = CsvColumns::from_header(
                &text,
                open_quote,
                &self.manner,
                self.options.guarded_formulas,
            );
            self.columns = Some(columns);
            return None;
        };
        if text.is_empty() {
            return None;
        }

        let mut has_empty_field = false;
        let object = if open_quote.is_some() {
            let fields = csv::fields_with_open_quote(&text, dialect, open_quote).into_iter();
            columns.object(fields, text.len(), self.options.null_if_empty)
        } else {
            let fields = csv::CsvFields::of(&text, dialect)
                .inspect(|field| has_empty_field |= !field.quoted && field.text.is_empty());
            columns.object(fields, text.len(), self.options.null_if_empty)
        };
        self.has_empty_field = has_empty_field && !self.options.null_if_empty;
        self.observe_decimal_mark(&text);

        let is_skipped = object.is_blank && !self.options.is_all;
        (!is_skipped).then_some(RecordPayload {
            payload: object.json,
            mismatch: object.mismatch,
            is_damaged: object.is_damaged,
        })
    }

    /// Appends a plain row as a line of COPY text. Returns `false`, and changes nothing, if
    /// [`payload`](Self::payload) would skip or flag the record, or learn something from it.
    pub(crate) fn push_cells(&mut self, record: &[u8], out: &mut Vec<u8>) -> bool {
        let start = out.len();
        let is_plain = self.try_push_cells(record, out).is_some();
        if !is_plain {
            out.truncate(start);
        }
        is_plain
    }

    fn try_push_cells(&mut self, record: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let TextRecordKind::Row(dialect) = self.kind else {
            return None;
        };
        let width = self.columns.as_ref()?.width()?;
        let text = self.manner.text(record);
        let is_fence = self.manner.above > 0 && fence::is_closing(record);
        let is_damaged = !text.is_ascii() && str::from_utf8(&text).is_err();
        if is_fence || is_damaged || !dialect.separator.is_ascii() {
            return None;
        }

        let has_escapes = needs_escape(&text);
        // A block's rows spell backspace and form feed in another way than `serde_json`.
        if has_escapes && memchr::memchr2(0x08, 0x0c, &text).is_some() {
            return None;
        }

        let mut count = 0;
        let mut is_blank = true;
        for field in csv::CsvFields::of(&text, dialect) {
            count += 1;
            is_blank = is_blank && !field.quoted && field.text.iter().all(|byte| *byte == b' ');
            match &*field.text {
                [] if field.quoted => {}
                [] if self.options.null_if_empty => out.extend_from_slice(NULL_FIELD.as_bytes()),
                [] => return None,
                [b'\'', ..] if self.options.guarded_formulas => return None,
                cell if has_escapes => escape(cell, out),
                cell => out.extend_from_slice(cell),
            }
            out.push(b'\t');
        }
        if is_blank || count != width {
            return None;
        }
        *out.last_mut()? = b'\n';

        if self.seeks_decimal_mark() {
            let mut evidence = self.decimal_evidence;
            evidence.observe(&text, dialect);
            if evidence.shows_comma()
                || evidence.has_ambiguous != self.decimal_evidence.has_ambiguous
            {
                return None;
            }
            self.decimal_evidence = evidence;
        }
        self.has_empty_field = false;
        Some(())
    }

    /// Records how steps must read the text of the last record.
    pub(crate) fn annotate(&self, metadata: &mut MessageMetadata) {
        if let Some(is_comma) = self.manner.decimal_comma {
            metadata.set(
                Text::from_static(MessageMetadata::DECIMAL_COMMA),
                Text::from_static(if is_comma { "true" } else { "false" }),
            );
        }
        if self.has_empty_field {
            metadata.set(
                Text::from_static(MessageMetadata::CSV_EMPTY_FIELDS),
                Text::from_static("true"),
            );
        }
    }

    /// Looks for a decimal comma in all lines of a table.
    pub(super) fn find_decimal_mark(&mut self, text: &[u8]) {
        let end_byte = self.manner.line_end.byte();
        for line in text
            .split(|byte| *byte == end_byte)
            .skip(self.above as usize + 1)
        {
            self.observe_decimal_mark(line);
        }
    }

    /// A workbook's numbers are written with a point, whatever its text cells contain.
    fn seeks_decimal_mark(&self) -> bool {
        self.manner.decimal_comma.is_none() && self.manner.compression != Compression::Workbook
    }

    fn observe_decimal_mark(&mut self, row: &[u8]) {
        if !self.seeks_decimal_mark() {
            return;
        }
        self.decimal_evidence.observe(row, self.manner.dialect());
        self.manner.decimal_comma = self.decimal_evidence.shows_comma().then_some(true);
    }
}
