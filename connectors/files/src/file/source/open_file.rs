//! Reads records from one open file.

use std::{
    fmt::Write as _,
    io, mem,
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_connectors_kit::text::key::ordering_key;
use hermod_formats::internal::{
    PaddedCells, annotate, block::RecordLocation, header_fields, needs_decimal_mark,
};
use hermod_formats::records::{
    RecordFormat,
    columns::CsvColumns,
    csv,
    detected::{Compression, DetectedFormat},
    encoding::{self, EncodingVerdict},
    reading::RecordParser,
    record::{HOLE_BYTES_MIN, QuoteLookahead, RecordSpan, UTF8_BOM, line_end},
};
use hermod_sdk::{ConnectorError, Message, MessageMetadata, Payload, RowSchema, Text};

use super::{
    LocalFilesConfig,
    checkpoints::FileCheckpoint,
    detect::{detect_file_format, find_decimal_comma, read_error},
    discovery::initial_series,
    identity::{
        SourceFileIdentity, is_verifiable, matches_fingerprint, next_series, prefix_checksum,
    },
    position::FilePosition,
    text::FileText,
    window::FillOutcome,
};
use crate::uneven_row;
use oversized::SkippedRecord;

mod cells;
mod escapes;
mod oversized;

/// The longest message ID: 24 hexadecimal digits, two hyphens and a 64-bit offset.
const ID_BYTES_MAX: usize = 46;

/// An open file, positioned at a record boundary.
pub(super) struct OpenSourceFile {
    /// The name under which the file is tracked.
    pub(super) name: Text,
    /// The path at which the file was opened.
    pub(super) path: PathBuf,
    pub(super) identity: SourceFileIdentity,
    /// Whether the file will not grow, so that trailing bytes without a line break form a record.
    pub(super) is_complete: bool,
    text: FileText,
    padded: PaddedCells,
    // `None` until the format has been detected from the start of the file.
    parser: Option<RecordParser>,
    line_counter: Option<LineCounter>,
    series: Option<u64>,
    /// The series of the files that were read before this one.
    pub(super) past: Arc<[u64]>,
    /// Set if the file's end is the result of a truncation, and may be in the middle of a line.
    pub(super) truncation: Option<Truncation>,
    skipping: Option<Box<SkippedRecord>>,
    // Set from when the trailing bytes are taken as a record until they are consumed.
    last_record: Option<LastRecord>,
    /// Whether the file has been searched for its decimal separator.
    has_read_ahead: bool,
    /// The columns of its blocks of cells.
    header: Option<Arc<RowSchema>>,
    escapes: escapes::EscapeCheck,
}

/// How a file was truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Truncation {
    /// Only the bytes that were already buffered remain.
    InPlace,
    /// The open file is a copy made before the truncation, as by logrotate's `copytruncate`.
    Copied,
}

/// A record that is ended by the end of its file.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastRecord {
    WithoutLineBreak,
    /// It ends inside a quoted field or a JSON value.
    Unclosed,
}

/// The next item in a file.
enum NextRecord {
    Record(RecordSpan),
    /// An oversized record that is skipped.
    TooLong,
}

/// The next record, not yet consumed from the buffer.
pub(super) struct PeekedRecord {
    length: usize,
    /// The message, or `None` for a blank line or a header.
    pub(super) message: Option<Message>,
    /// The truncation that cut the record short, if any.
    pub(super) cut_by: Option<Truncation>,
}

impl PeekedRecord {
    /// A zero-length record, returned after a record was skipped.
    const EMPTY: Self = Self {
        length: 0,
        message: None,
        cut_by: None,
    };
}

impl OpenSourceFile {
    /// Opens a file at its start.
    pub(super) fn open(
        name: &Text,
        path: PathBuf,
        past: Arc<[u64]>,
        config: &LocalFilesConfig,
    ) -> io::Result<Self> {
        let file = hermod_connectors_kit::disk::open(&path)?;
        let default_format = DetectedFormat::default();
        Ok(Self {
            name: name.clone(),
            identity: SourceFileIdentity::from_file(&file)?,
            path,
            is_complete: false,
            text: FileText::open(file, &default_format, None)?,
            padded: PaddedCells::default(),
            parser: config
                .skips_detection
                .then(|| RecordParser::begin(default_format, config.format_settings())),
            line_counter: None,
            series: None,
            past,
            truncation: None,
            skipping: None,
            last_record: None,
            has_read_ahead: false,
            header: None,
            escapes: escapes::EscapeCheck::default(),
        })
    }

    /// Opens a file at a checkpoint. The file must still contain the bytes read before it.
    pub(super) fn resume(
        path: &Path,
        checkpoint: &FileCheckpoint,
        config: &LocalFilesConfig,
    ) -> io::Result<Self> {
        let file = hermod_connectors_kit::disk::open(path)?;
        let (position, format) = (&checkpoint.position, checkpoint.format);
        if !matches_fingerprint(&file, position)? {
            // The file matched a moment ago, so another file has just taken its name.
            return Err(io::ErrorKind::NotFound.into());
        }
        let sheet = config.sheet.as_deref();
        let mut parser = RecordParser::begin(format, config.format_settings());
        if format.place(position.offset) > 0 {
            let text = FileText::open(file.try_clone()?, &parser.manner, sheet)?;
            parser.skip_preamble(text, config.line_bytes_max)?;
        }
        let mut text = FileText::resume(file.try_clone()?, position.offset, &parser.manner, sheet)?;
        // A compressed file is read again from its start, and further than before if it has grown.
        if let Some(checksum) = checkpoint.checksum
            && text.window.offset() == position.offset
        {
            text.window.set_checksum(checksum);
        }
        Ok(Self {
            name: position.file.clone(),
            identity: SourceFileIdentity::from_file(&file)?,
            path: path.to_path_buf(),
            is_complete: false,
            padded: mem::take(&mut text.padded),
            text,
            parser: Some(parser),
            line_counter: None,
            series: Some(position.series),
            past: position.past.clone(),
            truncation: None,
            skipping: None,
            last_record: None,
            has_read_ahead: false,
            header: None,
            escapes: escapes::EscapeCheck::default(),
        })
    }

    /// Returns the current checkpoint, from which [`OpenSourceFile::resume`] continues identically.
    pub(super) fn checkpoint(&mut self) -> Result<FileCheckpoint, ConnectorError> {
        // Resuming inside a record would turn its remainder into records.
        if let Some(skipped) = &self.skipping {
            let mut checkpoint = skipped.checkpoint.clone();
            checkpoint.position.file = self.name.clone();
            return Ok(checkpoint);
        }

        let series = self.series()?;
        let checksum = self.text.window.checksum();
        let checksum = checksum.map_err(|error| read_error(&self.path, error))?;
        let format = self.parser.as_ref().map(|parser| parser.manner);
        let window = &self.text.window;
        let at = FilePosition {
            file: self.name.clone(),
            device: self.identity.device,
            inode: self.identity.inode,
            born_ns: self.identity.created_ns,
            series,
            offset: window.offset(),
            head: crc32fast::hash(window.head()),
            tail: crc32fast::hash(window.tail()),
            past: self.past.clone(),
        };
        Ok(FileCheckpoint {
            position: at,
            format: format.unwrap_or_default().at(self.text.position()),
            checksum,
            stamp: 0,
            changed_ns: i64::try_from(self.identity.modified_ns).unwrap_or_default(),
        })
    }

    /// Refreshes and returns the file's metadata.
    pub(super) fn refresh_identity(&mut self) -> Result<SourceFileIdentity, ConnectorError> {
        let identity = SourceFileIdentity::from_file(&self.text.window.file);
        self.identity = identity.map_err(|error| read_error(&self.path, error))?;
        Ok(self.identity)
    }

    /// Returns whether the bytes read so far are unchanged. Files too large to verify are assumed
    /// to be unchanged.
    pub(super) fn is_prefix_unchanged(&mut self) -> Result<bool, ConnectorError> {
        let offset = self.offset();
        if !is_verifiable(offset) {
            return Ok(true);
        }
        let window = &mut self.text.window;
        let checksums = window
            .checksum()
            .and_then(|checksum| Ok((checksum, prefix_checksum(&window.file, offset)?)));
        let (checksum, actual) = checksums.map_err(|error| read_error(&self.path, error))?;
        Ok(checksum.is_none() || actual == checksum)
    }

    /// Returns whether the file is uncompressed.
    pub(super) fn is_uncompressed(&self) -> bool {
        let parser = self.parser.as_ref();
        parser.is_none_or(|parser| parser.manner.compression == Compression::None)
    }

    /// Returns the series used by positions in this file.
    pub(super) fn series(&mut self) -> Result<u64, ConnectorError> {
        if let Some(series) = self.series {
            return Ok(series);
        }
        let mut series = self.initial_series()?;
        if self.past.contains(&series) {
            // The same file was read before and has been truncated since.
            let previous = self.past.last().copied().unwrap_or_default();
            series = next_series(series, previous);
        }
        self.series = Some(series);
        Ok(series)
    }

    /// Returns the series that the file would have without any history.
    pub(super) fn initial_series(&self) -> Result<u64, ConnectorError> {
        initial_series(&self.text.window.file, &self.identity)
            .map_err(|error| read_error(&self.path, error))
    }

    /// Returns the number of bytes consumed.
    pub(super) fn offset(&self) -> u64 {
        self.text.window.offset()
    }

    /// Returns whether bytes remain that do not form a complete record.
    pub(super) fn has_partial_record(&self) -> bool {
        self.text.has_remaining() || self.skipping.is_some()
    }

    /// Reads more of the file into the buffer.
    pub(super) fn fill(&mut self) -> Result<FillOutcome, ConnectorError> {
        // Preallocated zeros that were already scanned may have been overwritten with text.
        let ends_in_zeros = self.text.window.is_idle() && self.text.unread().last() == Some(&0);
        let filled = self.text.fill();
        self.escapes.has_searched_buffer = false;
        if ends_in_zeros && let Some(parser) = &mut self.parser {
            parser.splitter.reset();
        }
        filled.map_err(|error| read_error(&self.path, error))
    }

    /// Returns the next record if it is complete. It stays in the buffer until
    /// [`OpenSourceFile::consume`] is called.
    pub(super) fn peek(
        &mut self,
        config: &LocalFilesConfig,
    ) -> Result<Option<PeekedRecord>, ConnectorError> {
        if self.parser.is_none() && !self.detect_format(config)? {
            return Ok(None);
        }
        if !self.skip_oversized() {
            return Ok(None);
        }
        if !self.skip_bom() || !self.skip_hole(config) || !self.skip_preamble() {
            return Ok(None);
        }
        self.check_escapes(config)
            .map_err(|error| read_error(&self.path, error))?;
        let span = match self.split_record(config)? {
            Some(NextRecord::Record(span)) => span,
            Some(NextRecord::TooLong) => return Ok(Some(PeekedRecord::EMPTY)),
            None => return Ok(None),
        };
        let mut message = self.message(&span, config)?;

        // I12: half a line must not pass for a whole one.
        let cut_by = self.truncation.filter(|_| {
            self.last_record.is_some() && !is_json_object(&self.text.unread()[span.record.clone()])
        });
        if cut_by.is_some() {
            let reason = "the file was truncated before the end of this record was read";
            message = message.map(|message| message.with_unreadable(reason));
        }
        Ok(Some(PeekedRecord {
            length: span.length,
            message,
            cut_by,
        }))
    }

    /// Returns the text of a record, with the separators around it.
    pub(super) fn text_of(&self, peeked: &PeekedRecord) -> &[u8] {
        &self.text.unread()[..peeked.length]
    }

    /// Returns whether the file ends inside a quoted field or a JSON value of the next record.
    pub(super) fn is_record_unclosed(&self) -> bool {
        self.last_record == Some(LastRecord::Unclosed)
    }

    /// Returns the columns that the file declares, once its header has been read.
    pub(super) fn declared_schema(&self) -> Option<Arc<RowSchema>> {
        Some(self.text.row()?.shape().clone())
    }

    /// Returns the declared columns that have no type.
    pub(super) fn untyped_columns(&self) -> &[String] {
        self.text.untyped_columns()
    }

    /// Returns the parser, once the format has been detected.
    pub(super) fn parser(&self) -> Option<&RecordParser> {
        self.parser.as_ref()
    }

    /// Advances past a record and returns its message.
    pub(super) fn consume(&mut self, peeked: PeekedRecord) -> Option<Message> {
        self.advance(peeked.length);
        peeked.message
    }

    /// Detects the format from the start of the file. Returns `false` if there is not enough data
    /// yet.
    fn detect_format(&mut self, config: &LocalFilesConfig) -> Result<bool, ConnectorError> {
        let file = &self.text.window.file;
        let Some(format) = detect_file_format(&self.path, file, config, self.is_complete)? else {
            return Ok(false);
        };
        let parser = RecordParser::begin(format, config.format_settings());
        let text = file
            .try_clone()
            .and_then(|file| FileText::open(file, &format, config.sheet.as_deref()));
        self.text = text.map_err(|error| read_error(&self.path, error))?;
        self.padded = mem::take(&mut self.text.padded);
        self.parser = Some(parser);
        Ok(true)
    }

    fn advance(&mut self, length: usize) {
        self.last_record = None;
        self.text.consume(length);
        if let Some(parser) = &mut self.parser {
            parser.splitter.reset();
        }
    }

    /// Skips a byte order mark, which can also occur mid-file in concatenated files. Returns
    /// `false` if there is not enough data to tell.
    fn skip_bom(&mut self) -> bool {
        let unread = self.text.unread();
        if unread.first() != UTF8_BOM.first() && self.text.position() > 0 {
            return true;
        }
        if unread.starts_with(UTF8_BOM) {
            self.advance(UTF8_BOM.len());
        } else if UTF8_BOM.starts_with(unread) && !self.is_complete {
            return false;
        }
        true
    }

    /// Skips a run of zeros that was never written. Returns `false` if no data follows it yet.
    fn skip_hole(&mut self, config: &LocalFilesConfig) -> bool {
        let unread = self.text.unread();
        if unread.first() != Some(&0) {
            return true;
        }
        match unread.iter().position(|&byte| byte != 0) {
            Some(length) if length < HOLE_BYTES_MIN => true,
            Some(length) => {
                self.advance(length);
                true
            }
            None if self.is_complete => {
                self.advance(unread.len());
                true
            }
            // Some applications preallocate space and fill it later.
            None => {
                if unread.len() > config.line_bytes_max {
                    self.advance(unread.len() - HOLE_BYTES_MIN);
                }
                false
            }
        }
    }

    /// Skips the lines that precede the first record. Returns `false` if they are not complete yet.
    fn skip_preamble(&mut self) -> bool {
        while let Some(parser) = &mut self.parser
            && parser.above > 0
        {
            let unread = self.text.unread();
            let end = line_end(unread, parser.manner.line_end.byte());
            if end.is_none() && !self.is_complete {
                return false;
            }
            parser.above -= 1;
            let length = end.unwrap_or(unread.len());
            self.advance(length);
        }
        true
    }

    /// Splits off the next record, if it is complete.
    fn split_record(
        &mut self,
        config: &LocalFilesConfig,
    ) -> Result<Option<NextRecord>, ConnectorError> {
        if let Some(scanner) = self.scan_oversized_row(config)? {
            self.handle_oversized(None, Some(scanner), config)?;
            return Ok(Some(NextRecord::TooLong));
        }

        let Some(parser) = &mut self.parser else {
            return Ok(None);
        };
        let unread = self.text.unread();
        let width = parser.columns.as_ref().and_then(CsvColumns::width);
        let exceeds_limit = unread.len() > config.line_bytes_max;
        let mut span = parser.splitter.next(unread, width);
        if span.is_none() {
            let lookahead = match (self.is_complete, exceeds_limit) {
                (true, _) => Some(QuoteLookahead::All),
                (_, true) => Some(QuoteLookahead::Some),
                _ => self
                    .text
                    .window
                    .is_idle()
                    .then_some(QuoteLookahead::Growing),
            };
            span = lookahead.and_then(|lookahead| {
                parser
                    .splitter
                    .row_with_open_quote(unread, width, lookahead)
            });
        }
        if self.is_complete
            && span
                .as_ref()
                .is_some_and(|span| span.open_quote.is_some() && span.record.end == unread.len())
        {
            self.last_record = Some(LastRecord::Unclosed);
        }
        let record_len = match &span {
            Some(span) => span.record.len(),
            None => csv::without_line_break(unread).len(),
        };
        if record_len > config.line_bytes_max {
            self.handle_oversized(span.map(|span| span.length), None, config)?;
            return Ok(Some(NextRecord::TooLong));
        }
        if span.is_some() || !self.is_complete {
            return Ok(span.map(NextRecord::Record));
        }
        self.final_record()
    }

    /// Returns the trailing bytes of a finished file as its last record.
    fn final_record(&mut self) -> Result<Option<NextRecord>, ConnectorError> {
        // The output of a truncated compressed stream is not a valid record.
        self.text
            .finish()
            .map_err(|error| read_error(&self.path, error))?;
        let unread = self.text.unread();
        let Some(parser) = self.parser.as_mut().filter(|_| !unread.is_empty()) else {
            return Ok(None);
        };
        let (span, is_incomplete) = parser.splitter.rest(unread);
        self.last_record = Some(if is_incomplete {
            LastRecord::Unclosed
        } else {
            LastRecord::WithoutLineBreak
        });
        Ok(Some(NextRecord::Record(span)))
    }

    fn message(
        &mut self,
        span: &RecordSpan,
        config: &LocalFilesConfig,
    ) -> Result<Option<Message>, ConnectorError> {
        self.check_encoding(span, config)?;
        let open_quote_line = match span.open_quote {
            Some(quote_offset) if self.truncation != Some(Truncation::InPlace) => {
                Some(self.warn_unclosed_quote(span.record.start + quote_offset, config)?)
            }
            _ => None,
        };
        let Some(parser) = &mut self.parser else {
            return Ok(None);
        };
        let record = &self.text.unread()[span.record.clone()];
        let shown = self.padded.restore(
            record,
            self.text.position() as usize + span.record.start,
            parser,
            |column| config.keeps_zeros_of(column),
            Some(&self.path),
        );
        let Some(parsed) = parser.payload(&shown, span.open_quote) else {
            return Ok(None);
        };
        if needs_decimal_mark(parser) && !mem::replace(&mut self.has_read_ahead, true) {
            parser.manner.decimal_comma =
                find_decimal_comma(&self.path, &self.text.window.file, config)?;
        }
        let mut metadata = MessageMetadata::default();
        annotate(parser, &mut metadata);

        let header_fields = header_fields(parser);
        let should_warn = parsed.is_damaged && !mem::replace(&mut parser.said, parsed.is_damaged);
        let location = RecordLocation {
            offset: self.text.position(),
            checksum: crc32fast::hash(record),
        };
        let series = self.series()?;
        let mut id = String::with_capacity(ID_BYTES_MAX);
        write!(id, "{series:016x}{location}").ok();
        let mut payload = Payload::from(parsed.payload);
        let path = config.key_field.as_deref();
        let key = path.and_then(|path| ordering_key(&mut payload, path));
        let mut message = Message::new(id, payload).with_table(self.name.clone());
        message.key = key;
        message.metadata = metadata;
        if let Some(row) = self.text.row() {
            message = message.with_row(row);
        }

        let mut defect = uneven_row::flag(
            &mut message,
            parsed.mismatch,
            header_fields,
            config.uneven_rows,
        );
        if self.last_record == Some(LastRecord::Unclosed) {
            defect = Some("the file ends in the middle of this record".to_owned());
        }
        if let Some(defect) = defect {
            // Lines cannot be counted in a file that has just been truncated.
            let line = self.line_number(span.record.start, config);
            let location = line.map_or_else(|_| String::new(), |line| format!("line {line}: "));
            message = message.with_unreadable(location + &defect);
        }

        if let Some(line) = open_quote_line {
            message
                .metadata
                .set("csv_open_quote_line", line.to_string());
        }
        if should_warn {
            self.warn_invalid_text(span.record.start, config)?;
        }
        Ok(Some(message))
    }

    fn warn_invalid_text(
        &mut self,
        ahead: usize,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let line = self.line_number(ahead, config)?;
        tracing::warn!(
            file = %self.path.display(),
            line,
            "found text that is not valid UTF-8. It and any similar text are passed through \
             unchanged (in CSV as `NAME_base64`). If the file uses another encoding, set `encoding`"
        );
        Ok(())
    }

    fn warn_unclosed_quote(
        &mut self,
        ahead: usize,
        config: &LocalFilesConfig,
    ) -> Result<u64, ConnectorError> {
        let line = self.line_number(ahead, config)?;
        tracing::warn!(
            file = %self.path.display(),
            line,
            "unclosed quote on this line; reading the row verbatim"
        );
        Ok(line)
    }

    fn knows_encoding(&self, config: &LocalFilesConfig) -> bool {
        config.skips_detection
            || config.encoding.is_some()
            || config.format == RecordFormat::Raw
            || self
                .parser
                .as_ref()
                .is_some_and(|parser| parser.is_utf8 || parser.manner.encoding.is_some())
    }

    /// Detects the encoding again if a file that started as pure ASCII continues with bytes that
    /// are not valid UTF-8.
    fn check_encoding(
        &mut self,
        span: &RecordSpan,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let unread = self.text.unread();
        let record = &unread[span.record.clone()];
        if self.knows_encoding(config) || record.is_ascii() {
            return Ok(());
        }
        let Some(parser) = &mut self.parser else {
            return Ok(());
        };

        let sample = &unread[..unread.len().min(64 * 1024)];
        match encoding::detect(sample) {
            EncodingVerdict::Is(detected)
                if detected.is_single_byte() && str::from_utf8(record).is_err() =>
            {
                parser.manner.encoding = Some(detected);
                let line = self.line_number(span.record.start, config)?;
                tracing::info!(
                    file = %self.path.display(),
                    line,
                    encoding = detected.name(),
                    "detected the file's encoding from non-ASCII characters on this line"
                );
            }
            _ => parser.is_utf8 = true,
        }
        Ok(())
    }

    /// Returns the line number at `ahead` bytes past the current read position.
    fn line_number(
        &mut self,
        ahead: usize,
        config: &LocalFilesConfig,
    ) -> Result<u64, ConnectorError> {
        let format = self.parser.as_ref().map(|parser| parser.manner);
        let format = format.unwrap_or_default();
        let (offset, end_byte) = (self.text.position(), format.line_end.byte());
        let buffered_lines =
            memchr::memchr_iter(end_byte, &self.text.unread()[..ahead]).count() as u64;
        let counter = match self.line_counter.take() {
            Some(counter) => Ok(counter),
            None => self
                .text
                .window
                .file
                .try_clone()
                .and_then(|file| FileText::open(file, &format, config.sheet.as_deref()))
                .map(|text| LineCounter { text, count: 0 }),
        };
        let advanced = counter.and_then(|mut counter| {
            let mut newlines = 0;
            counter.text.advance(offset, |text| {
                newlines += memchr::memchr_iter(end_byte, text).count() as u64;
            })?;
            counter.count += newlines;
            Ok(counter)
        });
        let counter = advanced.map_err(|error| read_error(&self.path, error))?;
        let line = counter.count + buffered_lines + 1;
        self.line_counter = Some(counter);
        Ok(line)
    }
}

/// Returns whether a record is a JSON object, which shows that no part of it is missing.
pub(super) fn is_json_object(record: &[u8]) -> bool {
    record.trim_ascii_start().starts_with(b"{")
        && serde_json::from_slice::<serde::de::IgnoredAny>(record).is_ok()
}

/// Counts the lines before the read position incrementally.
struct LineCounter {
    text: FileText,
    count: u64,
}
