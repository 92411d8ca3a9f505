//! Reads records from a finite, optionally compressed input that arrives in chunks.

use std::io;

use encoding_rs::{Decoder, Encoding, UTF_16BE, UTF_16LE};

use super::{
    cursor::{ParsedRecord, RecordCursor},
    detected::Compression,
    options::RecordOptions,
    reading::RecordParser,
    record::QuoteLookahead,
    sample::{InputSample, RecordFormatError, SAMPLE_BYTES, compression, detect_format},
    unpack::StreamDecompressor,
    workbook::{self, padded_cells::PaddedCells},
};
#[doc(hidden)]
pub use crate::compat::records_pieces::*;

/// How far beyond the record size limit the end of a quoted field is looked for (I9).
const QUOTE_LOOKAHEAD_BYTES: usize = 64 << 20;

/// Exceeds the largest compressed block, which is about 900 kB in bzip2.
const FIRST_BLOCK_BYTES_MAX: usize = 2 << 20;

/// A record reader that is fed its input in chunks.
pub struct StreamingRecordReader {
    options: RecordOptions,
    sheet: Option<String>,
    /// Whether the numbers of a workbook keep the leading zeros that it shows.
    pub(crate) keeps_zeros: Option<bool>,
    /// The bytes received so far. The next field counts how many of them have been consumed.
    input: Vec<u8>,
    consumed: usize,
    /// Whether the last chunk has been received.
    input_ended: bool,
    /// The amount of input at which detection is attempted.
    detect_from_bytes: u64,
    /// `None` until the format has been detected.
    stream: Option<OpenRecordStream>,
}

/// The state of an input whose format has been detected.
struct OpenRecordStream {
    decompressor: Option<StreamDecompressor>,
    /// Converts UTF-16 to UTF-8 so that it can be split into records.
    decoder: Option<Decoder>,
    cursor: RecordCursor,
    /// Whether all remaining text is in the cursor.
    at_eof: bool,
    /// Whether the next record had already exceeded the size limit inside a quoted field.
    is_oversized: bool,
}

impl StreamingRecordReader {
    /// Creates a reader with no input yet.
    pub fn new(options: RecordOptions, sheet: Option<String>) -> Self {
        Self {
            options,
            sheet,
            keeps_zeros: None,
            input: Vec::new(),
            consumed: 0,
            input_ended: false,
            detect_from_bytes: SAMPLE_BYTES,
            stream: None,
        }
    }

    /// Appends the next chunk.
    pub fn push(&mut self, chunk: &[u8]) {
        self.input.drain(..self.consumed);
        self.consumed = 0;
        self.input.extend_from_slice(chunk);
    }

    /// Marks the end of the input.
    pub fn end(&mut self) {
        self.input_ended = true;
    }

    /// Returns whether numbers use a decimal comma, if known.
    pub fn decimal_comma(&self) -> Option<bool> {
        self.stream.as_ref()?.cursor.parser.manner.decimal_comma
    }

    pub(crate) fn detect_early(&mut self) {
        self.detect_from_bytes = 0;
    }

    pub(crate) fn parser(&self) -> Option<&RecordParser> {
        Some(&self.stream.as_ref()?.cursor.parser)
    }

    pub(crate) fn decompressor(&self) -> Option<&StreamDecompressor> {
        self.stream.as_ref()?.decompressor.as_ref()
    }

    /// Returns the next record, or `None` if more input is needed or the input is exhausted.
    ///
    /// # Errors
    /// Fails if the format is ambiguous, the data is corrupt, or a record exceeds
    /// `record_bytes_max`.
    pub fn next(
        &mut self,
        record_bytes_max: usize,
    ) -> Result<Option<ParsedRecord>, RecordFormatError> {
        if self.stream.is_none() {
            self.stream = self.detect_format()?;
        }
        loop {
            let Some(stream) = &mut self.stream else {
                return Ok(None);
            };
            let lookahead = stream.at_eof.then_some(QuoteLookahead::All);
            if let Some(record) = stream.cursor.next(lookahead) {
                if std::mem::take(&mut stream.is_oversized) && !record.is_open {
                    return Err(oversized_error(record.line, record_bytes_max));
                }
                return Ok(Some(record));
            }
            if stream.at_eof {
                return Ok(None);
            }
            stream.is_oversized = false;
            let excess = stream
                .cursor
                .unread()
                .len()
                .saturating_sub(record_bytes_max);
            if excess > 0 {
                // The lines of a long quoted field can look like rows. Only its closing quote tells
                // it from a stray quote.
                stream.is_oversized =
                    excess < QUOTE_LOOKAHEAD_BYTES && stream.cursor.parser.splitter.is_in_quotes();
                if !stream.is_oversized {
                    return match stream.cursor.next(Some(QuoteLookahead::Some)) {
                        Some(record) => Ok(Some(record)),
                        None => Err(oversized_error(stream.cursor.line(), record_bytes_max)),
                    };
                }
            }
            let compressed = &self.input[self.consumed..];
            let used = stream
                .decompress(compressed)
                .map_err(|error| decompression_error(&error))?;
            match used {
                Some(used) => self.consumed += used,
                None if self.input_ended => {
                    // Truncated compressed data must not yield a partial record.
                    stream
                        .finish()
                        .map_err(|error| decompression_error(&error))?;
                    stream.at_eof = true;
                }
                None => return Ok(None),
            }
        }
    }

    /// Detects the format from the start of the input. Returns `None` if more input is needed.
    fn detect_format(&mut self) -> Result<Option<OpenRecordStream>, RecordFormatError> {
        let compression = compression(&self.input);
        let is_workbook = compression == Compression::Workbook;
        if !self.input_ended && (is_workbook || (self.input.len() as u64) < self.detect_from_bytes)
        {
            return Ok(None);
        }
        let mut decompressor =
            StreamDecompressor::new(compression).map_err(|error| decompression_error(&error))?;
        let (mut text, mut sheet) = (Vec::new(), None);
        let mut padded = PaddedCells::default();
        if is_workbook {
            let workbook_bytes = io::Cursor::new(std::mem::take(&mut self.input));
            let (mut workbook_sheet, cells) =
                workbook::read_with_padding(workbook_bytes, self.sheet.as_deref()).map_err(
                    |error| RecordFormatError::other(None, format!("the input {error}")),
                )?;
            text = std::mem::take(&mut workbook_sheet.text);
            sheet = Some(workbook_sheet);
            padded = cells;
        } else if let Some(decompressor) = &mut decompressor
            && compression != Compression::Avro
        {
            while (text.len() as u64) < SAMPLE_BYTES {
                let previous_len = text.len();
                let compressed = &self.input[self.consumed..];
                let used = decompressor.decompress_chunk(compressed, &mut text);
                let used = used.map_err(|error| decompression_error(&error))?;
                self.consumed += used;
                if used == 0 && text.len() == previous_len {
                    break;
                }
            }
            // bzip2 and Zstandard yield nothing until a whole block has arrived.
            if text.is_empty() && !self.input_ended && self.input.len() < FIRST_BLOCK_BYTES_MAX {
                self.consumed = 0;
                self.detect_from_bytes = 2 * self.input.len() as u64;
                return Ok(None);
            }
        } else if decompressor.is_none() {
            text = std::mem::take(&mut self.input);
        }
        let sample = InputSample {
            bytes: text,
            compression,
            sheet,
            // Detection uses no more input than this.
            is_all: true,
        };
        let detected = detect_format(&sample, &self.options)?.unwrap_or_default();
        let parser = RecordParser::begin(detected, self.options.clone());
        let utf16 = parser.manner.encoding;
        let utf16 = utf16.filter(|encoding| [UTF_16LE, UTF_16BE].contains(encoding));
        let mut stream = OpenRecordStream {
            decompressor,
            decoder: utf16.map(Encoding::new_decoder_without_bom_handling),
            cursor: RecordCursor::new(Vec::new(), 1, parser),
            at_eof: is_workbook,
            is_oversized: false,
        };
        stream.cursor.padded = padded;
        stream.cursor.keeps_zeros = self.keeps_zeros;
        stream.append_text(&sample.bytes);
        Ok(Some(stream))
    }
}

impl OpenRecordStream {
    /// Decompresses input into the cursor and returns the number of bytes consumed, or `None` if no
    /// progress was made.
    fn decompress(&mut self, compressed: &[u8]) -> io::Result<Option<usize>> {
        let Some(decompressor) = &mut self.decompressor else {
            self.append_text(compressed);
            return Ok((!compressed.is_empty()).then_some(compressed.len()));
        };
        let mut text = Vec::new();
        let used = decompressor.decompress_chunk(compressed, &mut text)?;
        self.append_text(&text);
        Ok((used > 0 || !text.is_empty()).then_some(used))
    }

    fn finish(&mut self) -> io::Result<()> {
        self.decompressor
            .as_mut()
            .map_or(Ok(()), StreamDecompressor::finish)
    }

    fn append_text(&mut self, bytes: &[u8]) {
        let text = self.cursor.buffer_mut();
        let Some(decoder) = &mut self.decoder else {
            text.extend_from_slice(bytes);
            return;
        };
        let start = text.len();
        let max_len = decoder.max_utf8_buffer_length(bytes.len());
        text.resize(start + max_len.unwrap_or_default(), 0);
        let (_, _, written, _) = decoder.decode_to_utf8(bytes, &mut text[start..], false);
        text.truncate(start + written);
    }
}

fn oversized_error(line: usize, bytes_max: usize) -> RecordFormatError {
    let message = format!("record exceeds the limit of {bytes_max} bytes");
    RecordFormatError::other(u32::try_from(line).ok(), message)
}

fn decompression_error(error: &io::Error) -> RecordFormatError {
    RecordFormatError::other(None, format!("the compressed data is corrupt: {error}"))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use proptest::prelude::*;

    use super::*;
    use crate::records::{RecordFormat, whole::BufferedRecordReader};

    fn records(
        text: &[u8],
        format: RecordFormat,
        chunk: usize,
    ) -> Result<Vec<String>, RecordFormatError> {
        let mut reader = StreamingRecordReader::new(RecordOptions::unset(format), None);
        let mut chunks = text.chunks(chunk.max(1));
        let mut records = Vec::new();
        let mut is_end = false;
        loop {
            while let Some(record) = reader.next(1 << 20)? {
                records.push(String::from_utf8_lossy(&record.made.payload).into_owned());
            }
            if is_end {
                return Ok(records);
            }
            if let Some(chunk) = chunks.next() {
                reader.push(chunk);
            } else {
                reader.end();
                is_end = true;
            }
        }
    }

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(text).unwrap();
        encoder.finish().unwrap()
    }

    /// Builds a table with multiline fields that is larger than the detection sample.
    fn table() -> Vec<u8> {
        let row = |n: usize| format!("{n};\"text\n{n}\";é\r\n");
        let rows = (0..8000).map(row);
        std::iter::once("id;text;é\r\n".to_owned())
            .chain(rows)
            .collect::<String>()
            .into()
    }

    #[test]
    fn records_are_independent_of_chunk_size() {
        let table = table();
        let utf16: Vec<u8> = String::from_utf8(table.clone())
            .unwrap()
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let utf16 = [&[0xff, 0xfe][..], &utf16].concat();
        let zstd = zstd::encode_all(&*table, 1).unwrap();
        for text in [table.clone(), gzip(&table), zstd, utf16] {
            for chunk_size in [7, 5000, 100_000, usize::MAX] {
                let records = records(&text, RecordFormat::Csv, chunk_size).unwrap();
                assert_eq!(records.len(), 8000);
                assert_eq!(
                    records[7999],
                    r#"{"id":"7999","text":"text\n7999","é":"é"}"#
                );
            }
        }
    }

    #[test]
    fn truncated_compressed_data_yields_no_partial_record() {
        let compressed = gzip(b"{\"a\":1}\n{\"a\":2}\n{\"a\":345}");
        let error =
            records(&compressed[..compressed.len() - 9], RecordFormat::Ndjson, 9).unwrap_err();
        assert!(error.brief().contains("corrupt"), "{}", error.brief());
    }

    #[test]
    fn oversized_record_error_reports_line() {
        let mut reader =
            StreamingRecordReader::new(RecordOptions::unset(RecordFormat::Ndjson), None);
        reader.push(b"{\"a\":1}\n");
        reader.push(&vec![b'x'; 70_000]);
        assert!(reader.next(1000).unwrap().is_some());
        let error = reader.next(1000).err().unwrap();
        assert!(error.brief().starts_with("line 2: "), "{}", error.brief());
    }

    proptest! {
        #[test]
        fn chunked_input_yields_the_same_lines(text in "([a-z\"\\{\\}]{0,9}\r?\n){0,30}[a-z]{0,3}", piece in 1_usize..50) {
            let whole = BufferedRecordReader::open(text.as_bytes(), RecordOptions::unset(RecordFormat::Raw), None);
            let whole: Vec<String> = whole
                .map_or_default(|whole| whole.map(|found| String::from_utf8(found.made.payload).unwrap()).collect());
            let found = records(text.as_bytes(), RecordFormat::Raw, piece).unwrap_or_default();
            prop_assert_eq!(found, whole);
        }
    }
}
