//! Reads records from one open file.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_connectors_kit::text::key::ordering_key;
use hermod_formats::records::{
    RecordFormat,
    columns::{CsvColumns, FieldCountMismatch},
    csv,
    encoding::{self, EncodingVerdict},
    manner::{Compression, DetectedFormat},
    reading::RecordParser,
    record::{HOLE_BYTES_MIN, QuoteLookahead, RecordSpan, UTF8_BOM, line_end},
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, Payload, Text as Name};

use super::{
    LocalFilesConfig, OversizedRecordPolicy,
    checkpoints::FileCheckpoint,
    detect::{detect_file_format, read_error},
    discovery::initial_series,
    identity::{
        SourceFileIdentity, is_verifiable, matches_fingerprint, next_series, prefix_checksum,
    },
    position::FilePosition,
    text::FileText,
    window::FillOutcome,
};

/// An open file, positioned at a record boundary.
pub(super) struct OpenSourceFile {
    /// The name under which the file is tracked.
    pub(super) name: Name,
    /// The path at which the file was opened.
    pub(super) path: PathBuf,
    pub(super) identity: SourceFileIdentity,
    /// Whether the file will not grow, so that trailing bytes without a line break form a record.
    pub(super) complete: bool,
    text: FileText,
    // `None` until the format has been detected from the start of the file.
    parser: Option<RecordParser>,
    line_counter: Option<LineCounter>,
    series: Option<u64>,
    /// The series that were read before this file.
    pub(super) past: Arc<[u64]>,
    // Start offset of an oversized record that is being skipped.
    skipping: Option<u64>,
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
}

impl PeekedRecord {
    /// A zero-length record, returned after a record was skipped.
    const EMPTY: Self = Self {
        length: 0,
        message: None,
    };
}

impl OpenSourceFile {
    /// Opens a file at its start.
    pub(super) fn open(
        name: &Name,
        path: PathBuf,
        past: Arc<[u64]>,
        config: &LocalFilesConfig,
    ) -> io::Result<Self> {
        let file = hermod_connectors_kit::disk::open(&path)?;
        let default_dialect = DetectedFormat::default();
        Ok(Self {
            name: name.clone(),
            identity: SourceFileIdentity::from_file(&file)?,
            path,
            complete: false,
            text: FileText::open(file, &default_dialect, None)?,
            parser: config
                .as_told
                .then(|| RecordParser::begin(default_dialect, config.format_settings())),
            line_counter: None,
            series: None,
            past,
            skipping: None,
        })
    }

    /// Opens a file at a checkpoint. The file must still contain the bytes read before it.
    pub(super) fn resume(
        path: &Path,
        checkpoint: &FileCheckpoint,
        config: &LocalFilesConfig,
    ) -> io::Result<Self> {
        let file = hermod_connectors_kit::disk::open(path)?;
        let (position, dialect) = (&checkpoint.at, checkpoint.manner);
        if !matches_fingerprint(&file, position)? {
            // The file matched a moment ago, so another file has just taken its name.
            return Err(io::ErrorKind::NotFound.into());
        }
        let sheet = config.sheet.as_deref();
        let mut parser = RecordParser::begin(dialect, config.format_settings());
        if dialect.place(position.offset) > 0 {
            let text = FileText::open(file.try_clone()?, &parser.manner, sheet)?;
            parser.skip_preamble(text, config.line_bytes_max)?;
        }
        let mut text = FileText::resume(file.try_clone()?, position.offset, &parser.manner, sheet)?;
        if let Some(sum) = checkpoint.sum {
            text.window.set_checksum(sum);
        }
        Ok(Self {
            name: position.file.clone(),
            identity: SourceFileIdentity::from_file(&file)?,
            path: path.to_path_buf(),
            complete: false,
            text,
            parser: Some(parser),
            line_counter: None,
            series: Some(position.series),
            past: position.past.clone(),
            skipping: None,
        })
    }

    /// Returns the current checkpoint, from which [`OpenSourceFile::resume`] continues identically.
    pub(super) fn checkpoint(&mut self) -> Result<FileCheckpoint, ConnectorError> {
        let series = self.series()?;
        let sum = self.text.window.checksum();
        let sum = sum.map_err(|error| read_error(&self.path, error))?;
        let dialect = self.parser.as_ref().map(|parser| parser.manner);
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
            at,
            manner: dialect.unwrap_or_default().at(self.text.position()),
            sum,
            stamp: 0,
            changed_ns: i64::try_from(self.identity.modified_ns).unwrap_or_default(),
        })
    }

    /// Refreshes and returns the file's metadata.
    pub(super) fn refresh_identity(&mut self) -> Result<SourceFileIdentity, ConnectorError> {
        let now = SourceFileIdentity::from_file(&self.text.window.file);
        self.identity = now.map_err(|error| read_error(&self.path, error))?;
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
        let sums = window
            .checksum()
            .and_then(|sum| Ok((sum, prefix_checksum(&window.file, offset)?)));
        let (sum, found) = sums.map_err(|error| read_error(&self.path, error))?;
        Ok(sum.is_none() || found == sum)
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
            let before = self.past.last().copied().unwrap_or_default();
            series = next_series(series, before);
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
        self.text.has_remaining()
    }

    /// Reads more of the file into the buffer.
    pub(super) fn fill(&mut self) -> Result<FillOutcome, ConnectorError> {
        // Preallocated zeros that were already scanned may have been overwritten with text.
        let ends_in_zeros = self.text.window.is_idle() && self.text.unread().last() == Some(&0);
        let filled = self.text.fill();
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
        if self.parser.is_none() && !self.detect_dialect(config)? {
            return Ok(None);
        }
        if self.skipping.is_some() && !self.skip() {
            return Ok(None);
        }
        if !self.skip_bom() || !self.skip_hole(config) || !self.skip_preamble() {
            return Ok(None);
        }
        let cut = match self.split_record(config)? {
            Some(NextRecord::Record(cut)) => cut,
            Some(NextRecord::TooLong) => return Ok(Some(PeekedRecord::EMPTY)),
            None => return Ok(None),
        };
        let length = cut.length;
        let message = self.message(&cut, config)?;
        Ok(Some(PeekedRecord { length, message }))
    }

    /// Advances past a record and returns its message.
    pub(super) fn consume(&mut self, pending: PeekedRecord) -> Option<Message> {
        self.advance(pending.length);
        pending.message
    }

    /// Detects the format from the start of the file. Returns `false` if there is not enough data
    /// yet.
    fn detect_dialect(&mut self, config: &LocalFilesConfig) -> Result<bool, ConnectorError> {
        let file = &self.text.window.file;
        let Some(dialect) = detect_file_format(&self.path, file, config, self.complete)? else {
            return Ok(false);
        };
        let parser = RecordParser::begin(dialect, config.format_settings());
        let text = file
            .try_clone()
            .and_then(|file| FileText::open(file, &dialect, config.sheet.as_deref()));
        self.text = text.map_err(|error| read_error(&self.path, error))?;
        self.parser = Some(parser);
        Ok(true)
    }

    fn advance(&mut self, length: usize) {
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
        } else if UTF8_BOM.starts_with(unread) && !self.complete {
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
            None if self.complete => {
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
            if end.is_none() && !self.complete {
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
        let Some(parser) = &mut self.parser else {
            return Ok(None);
        };
        let unread = self.text.unread();
        let width = parser.columns.as_ref().and_then(CsvColumns::width);
        let is_long = unread.len() > config.line_bytes_max;
        let mut cut = parser.splitter.next(unread, width);
        if cut.is_none() {
            let after = match (self.complete, is_long) {
                (true, _) => Some(QuoteLookahead::All),
                (_, true) => Some(QuoteLookahead::Some),
                _ => self
                    .text
                    .window
                    .is_idle()
                    .then_some(QuoteLookahead::Growing),
            };
            cut = after.and_then(|after| parser.splitter.row_with_open_quote(unread, width, after));
        }
        let record = match &cut {
            Some(cut) => cut.record.len(),
            None => csv::without_line_break(unread).len(),
        };
        if record > config.line_bytes_max {
            self.handle_oversized(cut.map(|cut| cut.length), config)?;
            return Ok(Some(NextRecord::TooLong));
        }
        if cut.is_some() || !self.complete {
            return Ok(cut.map(NextRecord::Record));
        }
        self.final_record(config)
    }

    /// Returns the trailing bytes of a finished file as its last record.
    fn final_record(
        &mut self,
        config: &LocalFilesConfig,
    ) -> Result<Option<NextRecord>, ConnectorError> {
        // The output of a truncated compressed stream is not a valid record.
        self.text
            .finish()
            .map_err(|error| read_error(&self.path, error))?;
        let unread = self.text.unread();
        let Some(parser) = self.parser.as_mut().filter(|_| !unread.is_empty()) else {
            return Ok(None);
        };
        let (cut, is_open) = parser.splitter.rest(unread);
        if is_open {
            let line = self.line_number(cut.record.start, config)?;
            tracing::warn!(
                file = %self.path.display(),
                line,
                "the file ends in the middle of the record that starts on this line"
            );
        }
        Ok(Some(NextRecord::Record(cut)))
    }

    fn message(
        &mut self,
        cut: &RecordSpan,
        config: &LocalFilesConfig,
    ) -> Result<Option<Message>, ConnectorError> {
        self.check_encoding(cut, config)?;
        let open_line = match cut.open_quote {
            Some(open) => Some(self.warn_unclosed_quote(cut.record.start + open, config)?),
            None => None,
        };
        let Some(parser) = &mut self.parser else {
            return Ok(None);
        };
        let record = &self.text.unread()[cut.record.clone()];
        let Some(parsed) = parser.payload(record, cut.open_quote) else {
            return Ok(None);
        };
        let decimal_comma = parser.manner.decimal_comma;
        let is_damaged =
            parsed.is_damaged && !std::mem::replace(&mut parser.said, parsed.is_damaged);
        let checksum = crc32fast::hash(record);
        let series = self.series()?;
        let id = format!("{series:016x}-{}-{checksum:08x}", self.text.position());
        let mut payload = Payload::from(parsed.payload);
        let path = config.key_field.as_deref();
        let key = path.and_then(|path| ordering_key(&mut payload, path));
        let mut message = Message::new(id, payload).with_table(self.name.clone());
        message.key = key;
        if let Some(FieldCountMismatch { expected, found }) = parsed.mismatch {
            let metadata = &mut message.metadata;
            metadata.set("csv_fields_expected", expected.to_string());
            metadata.set("csv_fields_found", found.to_string());
        }
        if let Some(is_comma) = decimal_comma {
            message.metadata.set("decimal_comma", is_comma.to_string());
        }
        if let Some(line) = open_line {
            message
                .metadata
                .set("csv_open_quote_line", line.to_string());
        }
        if is_damaged {
            let line = self.line_number(cut.record.start, config)?;
            tracing::warn!(
                file = %self.path.display(),
                line,
                "found text that is not valid UTF-8; it and any similar text are passed through \
                 unchanged (in CSV as `NAME_base64`); if the file uses another encoding, set \
                 `encoding`"
            );
        }
        Ok(Some(message))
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

    /// Detects the encoding again if a file that started as pure ASCII continues with bytes that
    /// are not valid UTF-8.
    fn check_encoding(
        &mut self,
        cut: &RecordSpan,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let unread = self.text.unread();
        let record = &unread[cut.record.clone()];
        let is_encoding_fixed =
            config.as_told || config.encoding.is_some() || config.format == RecordFormat::Raw;
        let Some(parser) = &mut self.parser else {
            return Ok(());
        };
        if is_encoding_fixed
            || parser.is_utf8
            || parser.manner.encoding.is_some()
            || record.is_ascii()
        {
            return Ok(());
        }
        let sample = &unread[..unread.len().min(64 * 1024)];
        match encoding::detect(sample) {
            EncodingVerdict::Is(found)
                if found.is_single_byte() && str::from_utf8(record).is_err() =>
            {
                parser.manner.encoding = Some(found);
                let line = self.line_number(cut.record.start, config)?;
                tracing::info!(
                    file = %self.path.display(),
                    line,
                    encoding = found.name(),
                    "detected the file's encoding from non-ASCII characters on this line"
                );
            }
            _ => parser.is_utf8 = true,
        }
        Ok(())
    }

    /// Handles an oversized record by failing or by skipping it. If `length` is known, the whole
    /// record is skipped at once.
    fn handle_oversized(
        &mut self,
        length: Option<usize>,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let (offset, max_bytes) = (self.text.position(), config.line_bytes_max);
        let parser = self.parser.as_ref();
        let is_header = parser.is_some_and(RecordParser::is_header);
        if config.oversized == OversizedRecordPolicy::Stop || is_header {
            let line = self.line_number(0, config)?;
            let path = self.path.display();
            let message = format!(
                "record at offset {offset} of `{path}`, line {line}, exceeds {max_bytes} bytes; \
                 raise `line_bytes_max` or set `oversized: skip`"
            );
            return Err(ConnectorError::new(ErrorKind::Corrupt, message));
        }
        self.skipping = Some(offset);
        if let Some(length) = length {
            self.advance(length);
            self.finish_skip();
        }
        Ok(())
    }

    /// Skips the rest of an oversized record. Returns `false` if its end has not been written yet.
    fn skip(&mut self) -> bool {
        let Some(parser) = &mut self.parser else {
            return true;
        };
        let (length, is_end) = parser.splitter.skip(self.text.unread());
        self.text.consume(length);
        if !is_end && !self.complete {
            return false;
        }
        parser.splitter.reset();
        self.finish_skip();
        true
    }

    /// I6: a record is never skipped silently.
    fn finish_skip(&mut self) {
        if let Some(from) = self.skipping.take() {
            tracing::warn!(
                file = %self.path.display(),
                offset = from,
                bytes = self.text.position() - from,
                "skipped an oversized record"
            );
        }
    }

    /// Returns the line number at `ahead` bytes past the current read position.
    fn line_number(
        &mut self,
        ahead: usize,
        config: &LocalFilesConfig,
    ) -> Result<u64, ConnectorError> {
        let dialect = self.parser.as_ref().map(|parser| parser.manner);
        let dialect = dialect.unwrap_or_default();
        let (offset, end_byte) = (self.text.position(), dialect.line_end.byte());
        let fresh = memchr::memchr_iter(end_byte, &self.text.unread()[..ahead]).count() as u64;
        let lines = match self.line_counter.take() {
            Some(lines) => Ok(lines),
            None => self
                .text
                .window
                .file
                .try_clone()
                .and_then(|file| FileText::open(file, &dialect, config.sheet.as_deref()))
                .map(|text| LineCounter { text, count: 0 }),
        };
        let counted = lines.and_then(|mut lines| {
            let mut passed = 0;
            lines.text.advance(offset, |text| {
                passed += memchr::memchr_iter(end_byte, text).count() as u64;
            })?;
            lines.count += passed;
            Ok(lines)
        });
        let lines = counted.map_err(|error| read_error(&self.path, error))?;
        let line = lines.count + fresh + 1;
        self.line_counter = Some(lines);
        Ok(line)
    }
}

/// Counts the lines before the read position incrementally.
struct LineCounter {
    text: FileText,
    count: u64,
}
