//! Reads records from an input that is fully in memory, such as a request body.

use std::io;

use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};

use super::detected::DetectedFormat;
use super::{
    RecordFormat,
    csv::{CsvDialect, CsvFields, ScanEvent as RowEnd},
    cursor::{ParsedRecord, RecordCursor},
    detected::Compression,
    encoding, fence,
    options::RecordOptions,
    reading::RecordParser,
    record::{QuoteLookahead, UTF8_BOM, line_end},
    sample::{InputSample, RecordFormatError, compression, detect_format},
    unpack::StreamDecompressor,
    workbook::{self, padded_cells::PaddedCells},
};
#[doc(hidden)]
pub use crate::compat::records_whole::*;

/// Maximum decompressed size in bytes (I9).
const TEXT_BYTES_MAX: usize = 64 << 20;

/// Maximum number of delimiters in a table (I9). With more, its rows would exceed
/// [`DecoderOutput::BYTES_MAX`](crate::DecoderOutput::BYTES_MAX).
const DELIMITERS_MAX: usize = 5_000_000;

/// Maximum number of fields per row (I9).
const FIELDS_MAX: usize = 100_000;

/// An iterator over the records of an in-memory input.
pub struct BufferedRecordReader(RecordCursor);

impl BufferedRecordReader {
    /// Decompresses the input if necessary and detects its format. For a workbook, reads one sheet.
    ///
    /// # Errors
    /// Fails if the input is ambiguous or unreadable.
    pub fn open(
        bytes: &[u8],
        options: RecordOptions,
        sheet: Option<&str>,
    ) -> Result<Self, RecordFormatError> {
        let (mut sample, padded) =
            decompress_input(bytes, sheet).map_err(|error| read_error(&error))?;
        let mut line = 1;
        if options.format != RecordFormat::Raw
            && sample.sheet.is_none()
            && let Some(inner) = strip_code_fence(&sample.bytes)
        {
            line += 1;
            sample.bytes = inner.to_vec();
        }
        let is_table = options.format == RecordFormat::Csv;
        if is_table {
            check_delimiters(&sample.bytes, &options)?;
        }
        // The input is complete, so detection never needs more data.
        let detected = detect_format(&sample, &options)?.unwrap_or_default();
        let mut parser = RecordParser::begin(detected, options);
        let utf16 = [UTF_16LE, UTF_16BE];
        let text = match parser
            .manner
            .encoding
            .filter(|candidate| utf16.contains(candidate))
        {
            Some(utf16) => encoding::to_utf8(&sample.bytes, utf16).into_owned(),
            None => sample.bytes,
        };
        if is_table {
            check_rows(&text, &parser.manner)?;
            parser.find_decimal_mark(&text);
        }
        let mut cursor = RecordCursor::new(text, line, parser);
        cursor.padded = padded;
        Ok(Self(cursor))
    }

    /// Sets whether the numbers of a workbook keep the leading zeros that it shows.
    pub(crate) fn keep_leading_zeros(&mut self, keeps_zeros: Option<bool>) {
        self.0.keeps_zeros = keeps_zeros;
    }

    pub(crate) fn parser(&self) -> &RecordParser {
        &self.0.parser
    }

    /// Returns whether numbers use a decimal comma, if known.
    pub fn decimal_comma(&self) -> Option<bool> {
        self.0.parser.manner.decimal_comma
    }
}

impl Iterator for BufferedRecordReader {
    type Item = ParsedRecord;

    fn next(&mut self) -> Option<ParsedRecord> {
        self.0.next(Some(QuoteLookahead::All))
    }
}

/// Rejects a table with too many fields, before its dialect is detected by splitting it in every possible way.
fn check_delimiters(text: &[u8], options: &RecordOptions) -> Result<(), RecordFormatError> {
    let configured = options
        .separator
        .and_then(|(separator, _)| u8::try_from(separator).ok());
    let mut candidates = b",;\t|".iter().copied().chain(configured);
    let is_excessive = |delimiter| memchr::memchr_iter(delimiter, text).count() > DELIMITERS_MAX;
    if text.len() > DELIMITERS_MAX && candidates.any(is_excessive) {
        let message =
            format!("the input has more than {DELIMITERS_MAX} fields. Split it into smaller parts");
        return Err(RecordFormatError::other(None, message));
    }
    Ok(())
}

/// Rejects a table with a row that is too wide, because a name is allocated for each field.
fn check_rows(mut text: &[u8], format: &DetectedFormat) -> Result<(), RecordFormatError> {
    let dialect = format.dialect();
    while text.len() >= FIELDS_MAX {
        let mut scanner = format.row_scanner();
        let (length, dialect) = match scanner.find(text) {
            Some(RowEnd::End(length)) => (length, dialect),
            None if scanner.within().is_none() => (text.len(), dialect),
            // A quote that is never closed may be read as an ordinary character.
            _ => {
                let length = line_end(text, dialect.line_end).unwrap_or(text.len());
                let quote = None;
                (length, CsvDialect { quote, ..dialect })
            }
        };
        let (row, rest) = text.split_at(length);
        if row.len() >= FIELDS_MAX
            && CsvFields::of(&format.text(row), dialect)
                .nth(FIELDS_MAX)
                .is_some()
        {
            let message = format!("a row has more than {FIELDS_MAX} fields");
            return Err(RecordFormatError::other(None, message));
        }
        text = rest;
    }
    Ok(())
}

/// Decompresses `bytes` if necessary.
fn decompress_input(bytes: &[u8], sheet: Option<&str>) -> io::Result<(InputSample, PaddedCells)> {
    let compression = compression(bytes);
    let sample = |bytes, sheet| InputSample {
        bytes,
        compression,
        sheet,
        is_all: true,
    };
    if compression == Compression::Workbook {
        let (mut sheet, padded) = workbook::read_with_padding(io::Cursor::new(bytes), sheet)?;
        if sheet.text.len() > TEXT_BYTES_MAX {
            return Err(too_large());
        }
        return Ok((sample(std::mem::take(&mut sheet.text), Some(sheet)), padded));
    }
    let Some(mut decompressor) = StreamDecompressor::new(compression)? else {
        return Ok((sample(bytes.to_vec(), None), PaddedCells::default()));
    };
    let (mut text, mut consumed) = (Vec::new(), 0);
    let corrupt = |error: io::Error| {
        let message = format!("contains corrupt compressed data: {error}");
        io::Error::new(io::ErrorKind::InvalidData, message)
    };
    loop {
        let previous_len = text.len();
        let length = decompressor
            .decompress_chunk(&bytes[consumed..], &mut text)
            .map_err(corrupt)?;
        consumed += length;
        if text.len() > TEXT_BYTES_MAX {
            return Err(too_large());
        }
        if length == 0 && text.len() == previous_len {
            break;
        }
    }
    decompressor.finish().map_err(corrupt)?;
    Ok((sample(text, None), PaddedCells::default()))
}

/// Decompresses the input if necessary and converts it to UTF-8.
///
/// # Errors
/// Fails if the input is unreadable or its encoding is ambiguous.
pub fn text(bytes: &[u8], options: &RecordOptions) -> Result<Vec<u8>, RecordFormatError> {
    let (sample, _) = decompress_input(bytes, None).map_err(|error| read_error(&error))?;
    let detected = super::sample::encoding(&sample, options)?;
    let text = match detected.filter(|detected| *detected != UTF_8) {
        Some(detected) => encoding::to_utf8(&sample.bytes, detected),
        // Keep invalid bytes so that the format can report them.
        None => sample.bytes.as_slice().into(),
    };
    let text = text.strip_prefix(UTF8_BOM).unwrap_or(&text);
    Ok(strip_code_fence(text).unwrap_or(text).to_vec())
}

/// Returns the contents of a Markdown code block if it makes up the whole input, as is common in
/// chat and LLM output.
fn strip_code_fence(text: &[u8]) -> Option<&[u8]> {
    let (_, content) = fence::open(text)?;
    let last_line = text.trim_ascii_end().rsplit(|byte| *byte == b'\n').next()?;
    fence::is_closing(last_line).then_some(content)
}

fn read_error(error: &io::Error) -> RecordFormatError {
    RecordFormatError::other(None, format!("the input {error}"))
}

fn too_large() -> io::Error {
    let message = format!("exceeds {} MiB when decompressed", TEXT_BYTES_MAX >> 20);
    io::Error::new(io::ErrorKind::InvalidData, message)
}
