//! Records that exceed `line_bytes_max`, which are skipped without being held in memory.

use std::io;

use hermod_formats::internal::row_scanner;
use hermod_formats::records::{
    columns::CsvColumns,
    csv::{CsvFields, CsvScanner, ScanEvent},
    detected::DetectedFormat,
    reading::RecordParser,
};
use hermod_sdk::{ConnectorError, ErrorKind};

use super::OpenSourceFile;
use crate::file::source::{
    LocalFilesConfig, OversizedRecordPolicy, ReadMode, checkpoints::FileCheckpoint,
    detect::read_error, text::FileText, window::FillOutcome,
};

/// An oversized record whose end has not been reached yet.
pub(super) struct SkippedRecord {
    /// The position before the record.
    pub(super) checkpoint: FileCheckpoint,
    start: u64,
    /// Finds the end of a CSV row, which can have line breaks in quoted fields.
    row_scanner: Option<CsvScanner>,
}

impl OpenSourceFile {
    /// Returns a scanner to skip the next record with, if it is a well-formed CSV row that exceeds
    /// the limit and is only partly buffered.
    ///
    /// The lines of a quoted field can look just like the rows after a stray quote, so this reads
    /// ahead in the file to see whether the quote is closed.
    pub(super) fn scan_oversized_row(
        &mut self,
        config: &LocalFilesConfig,
    ) -> Result<Option<CsvScanner>, ConnectorError> {
        let unread = self.text.unread();
        // The last byte may be the first half of a CRLF.
        let length = unread.strip_suffix(b"\r").unwrap_or(unread).len();
        if length <= config.line_bytes_max || self.is_complete {
            return Ok(None);
        }
        let Some(parser) = self
            .parser
            .as_mut()
            .filter(|parser| parser.columns.is_some())
        else {
            return Ok(None);
        };
        let width = parser.columns.as_ref().and_then(CsvColumns::width);
        if parser.splitter.next(unread, width).is_some() {
            return Ok(None);
        }

        let format = parser.manner.at(self.text.position());
        let is_well_formed = self
            .text
            .window
            .file
            .try_clone()
            .and_then(|file| {
                FileText::resume(file, self.offset(), &format, config.sheet.as_deref())
            })
            .and_then(|text| is_well_formed_row(text, &format, width, config.mode))
            .map_err(|error| read_error(&self.path, error))?;
        Ok(is_well_formed.then(|| row_scanner(&format)))
    }

    /// Handles an oversized record by failing or by skipping it. If `length` is known, the whole
    /// record is skipped at once.
    pub(super) fn handle_oversized(
        &mut self,
        length: Option<usize>,
        row_scanner: Option<CsvScanner>,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let start = self.text.position();
        let is_header = self.parser.as_ref().is_some_and(RecordParser::is_header);
        if config.oversized == OversizedRecordPolicy::Stop || is_header {
            let line = self.line_number(0, config)?;
            let message = format!(
                "record at offset {start} of `{}`, line {line}, exceeds {} bytes. Raise \
                 `line_bytes_max` or set `oversized: skip`",
                self.path.display(),
                config.line_bytes_max,
            );
            return Err(ConnectorError::new(ErrorKind::Corrupt, message));
        }

        if let Some(length) = length {
            self.advance(length);
            self.warn_of_skip(start);
        } else {
            let checkpoint = self.checkpoint()?;
            self.skipping = Some(Box::new(SkippedRecord {
                checkpoint,
                start,
                row_scanner,
            }));
        }
        Ok(())
    }

    /// Skips the rest of an oversized record, if any. Returns `false` if its end is not buffered.
    pub(super) fn skip_oversized(&mut self) -> bool {
        let (Some(skipped), Some(parser)) = (&mut self.skipping, &mut self.parser) else {
            return true;
        };
        let unread = self.text.unread();
        let (length, is_end) = match &mut skipped.row_scanner {
            Some(scanner) => scanner
                .end(unread)
                .map_or((unread.len(), false), |end| (end, true)),
            None => parser.splitter.skip(unread),
        };
        self.text.consume(length);
        if !is_end && !self.is_complete {
            return false;
        }

        parser.splitter.reset();
        let start = skipped.start;
        self.skipping = None;
        self.warn_of_skip(start);
        true
    }

    /// I6: a record is never skipped silently.
    fn warn_of_skip(&self, start: u64) {
        tracing::warn!(
            file = %self.path.display(),
            offset = start,
            bytes = self.text.position() - start,
            "skipped an oversized record"
        );
    }
}

/// Returns whether the first row of `text` closes its quotes, or is still being written.
fn is_well_formed_row(
    mut text: FileText,
    format: &DetectedFormat,
    width: Option<usize>,
    mode: ReadMode,
) -> io::Result<bool> {
    let dialect = format.dialect();
    let mut scanner = row_scanner(format);
    let mut ends_in_rows = false;
    loop {
        let unread = text.unread();
        if let Some(event) = scanner.find(unread) {
            return Ok(matches!(event, ScanEvent::End(_)));
        }

        // The last piece is incomplete, and so is the first.
        let mut lines = unread.rsplit(|&byte| byte == dialect.line_end);
        if let (Some(line), Some(_)) = (lines.nth(1), lines.next()) {
            ends_in_rows = width.is_none_or(|width| CsvFields::of(line, dialect).count() == width);
        }

        text.consume(unread.len());
        if text.fill()? != FillOutcome::More {
            return Ok(scanner.within().is_none() || (mode == ReadMode::Follow && !ends_in_rows));
        }
    }
}
