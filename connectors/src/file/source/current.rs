//! The file that is being read.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_formats::records::{
    RecordFormat,
    columns::{Columns, Mismatch},
    csv,
    encoding::{self, Verdict},
    manner::{Compression, Manner},
    reading::Reading,
    record::{After, Cut, HOLE_BYTES_MIN, MARK, line_end},
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, Payload, Text as Name};

use super::{
    LocalFilesConfig, Oversized,
    identity::{Identity, holds, is_read_again, next_series, sum_of},
    look::{look, unreadable},
    places::FilePlace,
    position::FilePosition,
    succession::plain_series,
    text::Text,
    window::Filled,
};
use crate::text::key::ordering_key;

/// An open file, with a reader between two of its records.
pub(super) struct Current {
    /// Name that the file is known by.
    pub(super) name: Name,
    /// Where it was when it was opened.
    pub(super) path: PathBuf,
    pub(super) identity: Identity,
    /// Nothing will be added: what is left without a line break is a record.
    pub(super) complete: bool,
    text: Text,
    // Nothing until the beginning of the file says how it is read.
    reading: Option<Reading>,
    lines: Option<Lines>,
    series: Option<u64>,
    /// The series that were read before it.
    pub(super) past: Arc<[u64]>,
    // Where a record that is too long begins, while it is being left out.
    skipping: Option<u64>,
}

/// What comes next in a file.
enum Met {
    Record(Cut),
    /// A record that is left out.
    TooLong,
}

/// The next record, still in the window.
pub(super) struct Taken {
    length: usize,
    /// The message, unless the record is blank or a header.
    pub(super) message: Option<Message>,
}

impl Taken {
    /// A record of no length, after something was left out.
    const NOTHING: Self = Self {
        length: 0,
        message: None,
    };
}

impl Current {
    /// Opens a file at its beginning.
    pub(super) fn begin(
        name: &Name,
        path: PathBuf,
        past: Arc<[u64]>,
        config: &LocalFilesConfig,
    ) -> io::Result<Self> {
        let file = crate::file::disk::open(&path)?;
        let plain = Manner::default();
        Ok(Self {
            name: name.clone(),
            identity: Identity::of(&file)?,
            path,
            complete: false,
            text: Text::begin(file, &plain, None)?,
            reading: config.as_told.then(|| Reading::begin(plain, config.told())),
            lines: None,
            series: None,
            past,
            skipping: None,
        })
    }

    /// Opens a file that holds what was read before a place, after that.
    pub(super) fn resume(
        path: &Path,
        place: &FilePlace,
        config: &LocalFilesConfig,
    ) -> io::Result<Self> {
        let file = crate::file::disk::open(path)?;
        let (position, manner) = (&place.at, place.manner);
        if !holds(&file, position)? {
            // It did a moment ago: another file took the name.
            return Err(io::ErrorKind::NotFound.into());
        }
        let sheet = config.sheet.as_deref();
        let mut reading = Reading::begin(manner, config.told());
        if manner.place(position.offset) > 0 {
            let text = Text::begin(file.try_clone()?, &reading.manner, sheet)?;
            reading.pass_beginning(text, config.line_bytes_max)?;
        }
        let mut text = Text::resume(file.try_clone()?, position.offset, &reading.manner, sheet)?;
        if let Some(sum) = place.sum {
            text.window.set_sum(sum);
        }
        Ok(Self {
            name: position.file.clone(),
            identity: Identity::of(&file)?,
            path: path.to_path_buf(),
            complete: false,
            text,
            reading: Some(reading),
            lines: None,
            series: Some(position.series),
            past: position.past.clone(),
            skipping: None,
        })
    }

    /// Returns where the reader stands, for [`Current::resume`] to read on alike from here.
    pub(super) fn place(&mut self) -> Result<FilePlace, ConnectorError> {
        let series = self.series()?;
        let sum = self.text.window.sum();
        let sum = sum.map_err(|error| unreadable(&self.path, error))?;
        let manner = self.reading.as_ref().map(|reading| reading.manner);
        let window = &self.text.window;
        let at = FilePosition {
            file: self.name.clone(),
            device: self.identity.device,
            inode: self.identity.inode,
            born_ns: self.identity.born_ns,
            series,
            offset: window.offset(),
            head: crc32fast::hash(window.head()),
            tail: crc32fast::hash(window.tail()),
            past: self.past.clone(),
        };
        Ok(FilePlace {
            at,
            manner: manner.unwrap_or_default().at(self.text.place()),
            sum,
            stamp: 0,
            changed_ns: i64::try_from(self.identity.changed_ns).unwrap_or_default(),
        })
    }

    /// Returns the file as it is at this moment.
    pub(super) fn now(&mut self) -> Result<Identity, ConnectorError> {
        let now = Identity::of(&self.text.window.file);
        self.identity = now.map_err(|error| unreadable(&self.path, error))?;
        Ok(self.identity)
    }

    /// Returns whether all that was read is still in the file, as far as it is read again.
    pub(super) fn keeps(&mut self) -> Result<bool, ConnectorError> {
        let offset = self.offset();
        if !is_read_again(offset) {
            return Ok(true);
        }
        let window = &mut self.text.window;
        let sums = window
            .sum()
            .and_then(|sum| Ok((sum, sum_of(&window.file, offset)?)));
        let (sum, found) = sums.map_err(|error| unreadable(&self.path, error))?;
        Ok(sum.is_none() || found == sum)
    }

    /// Returns whether the text stands in the file as it is.
    pub(super) fn is_plain(&self) -> bool {
        let reading = self.reading.as_ref();
        reading.is_none_or(|reading| reading.manner.compression == Compression::None)
    }

    /// Returns the series that positions in this file have.
    pub(super) fn series(&mut self) -> Result<u64, ConnectorError> {
        if let Some(series) = self.series {
            return Ok(series);
        }
        let mut series = self.plain_series()?;
        if self.past.contains(&series) {
            // The same file was read before, and emptied since.
            let before = self.past.last().copied().unwrap_or_default();
            series = next_series(series, before);
        }
        self.series = Some(series);
        Ok(series)
    }

    /// Returns the series that the file would have if nothing was known of it.
    pub(super) fn plain_series(&self) -> Result<u64, ConnectorError> {
        plain_series(&self.text.window.file, &self.identity)
            .map_err(|error| unreadable(&self.path, error))
    }

    /// Returns how many bytes lie behind.
    pub(super) fn offset(&self) -> u64 {
        self.text.window.offset()
    }

    /// Returns whether bytes are left that are no complete record.
    pub(super) fn has_rest(&self) -> bool {
        self.text.has_rest()
    }

    /// Reads more of the file.
    pub(super) fn fill(&mut self) -> Result<Filled, ConnectorError> {
        // What was looked at as zeros may have become text.
        let had_room = self.text.window.is_idle() && self.text.unread().last() == Some(&0);
        let filled = self.text.fill();
        if had_room && let Some(reading) = &mut self.reading {
            reading.splitter.reset();
        }
        filled.map_err(|error| unreadable(&self.path, error))
    }

    /// Returns the next record, if all of it is there; it stays in the window until [`Current::consume`].
    pub(super) fn take(
        &mut self,
        config: &LocalFilesConfig,
    ) -> Result<Option<Taken>, ConnectorError> {
        if self.reading.is_none() && !self.look(config)? {
            return Ok(None);
        }
        if self.skipping.is_some() && !self.skip() {
            return Ok(None);
        }
        if !self.pass_mark() || !self.pass_hole(config) || !self.pass_above() {
            return Ok(None);
        }
        let cut = match self.cut(config)? {
            Some(Met::Record(cut)) => cut,
            Some(Met::TooLong) => return Ok(Some(Taken::NOTHING)),
            None => return Ok(None),
        };
        let length = cut.length;
        let message = self.message(&cut, config)?;
        Ok(Some(Taken { length, message }))
    }

    /// Moves behind a record and returns its message.
    pub(super) fn consume(&mut self, taken: Taken) -> Option<Message> {
        self.pass(taken.length);
        taken.message
    }

    /// Looks at the beginning of the file; false if it does not say yet how the file is read.
    fn look(&mut self, config: &LocalFilesConfig) -> Result<bool, ConnectorError> {
        let file = &self.text.window.file;
        let Some(manner) = look(&self.path, file, config, self.complete)? else {
            return Ok(false);
        };
        let reading = Reading::begin(manner, config.told());
        let text = file
            .try_clone()
            .and_then(|file| Text::begin(file, &manner, config.sheet.as_deref()));
        self.text = text.map_err(|error| unreadable(&self.path, error))?;
        self.reading = Some(reading);
        Ok(true)
    }

    fn pass(&mut self, length: usize) {
        self.text.consume(length);
        if let Some(reading) = &mut self.reading {
            reading.splitter.reset();
        }
    }

    /// Passes a byte order mark; false if it cannot be told yet whether there is one. Files that were put together have
    /// some further on.
    fn pass_mark(&mut self) -> bool {
        let unread = self.text.unread();
        if unread.first() != MARK.first() && self.text.place() > 0 {
            return true;
        }
        if unread.starts_with(MARK) {
            self.pass(MARK.len());
        } else if MARK.starts_with(unread) && !self.complete {
            return false;
        }
        true
    }

    /// Passes zeros where nothing was written; false if what follows them is not there yet.
    fn pass_hole(&mut self, config: &LocalFilesConfig) -> bool {
        let unread = self.text.unread();
        if unread.first() != Some(&0) {
            return true;
        }
        match unread.iter().position(|&byte| byte != 0) {
            Some(length) if length < HOLE_BYTES_MIN => true,
            Some(length) => {
                self.pass(length);
                true
            }
            None if self.complete => {
                self.pass(unread.len());
                true
            }
            // Some programs make room ahead, and write there later.
            None => {
                if unread.len() > config.line_bytes_max {
                    self.pass(unread.len() - HOLE_BYTES_MIN);
                }
                false
            }
        }
    }

    /// Passes the lines above the first record; false if their ends are not there yet.
    fn pass_above(&mut self) -> bool {
        while let Some(reading) = &mut self.reading
            && reading.above > 0
        {
            let unread = self.text.unread();
            let end = line_end(unread, reading.manner.line_end.byte());
            if end.is_none() && !self.complete {
                return false;
            }
            reading.above -= 1;
            let length = end.unwrap_or(unread.len());
            self.pass(length);
        }
        true
    }

    /// Returns the next record, if its end is there.
    fn cut(&mut self, config: &LocalFilesConfig) -> Result<Option<Met>, ConnectorError> {
        let Some(reading) = &mut self.reading else {
            return Ok(None);
        };
        let unread = self.text.unread();
        let width = reading.columns.as_ref().and_then(Columns::width);
        let is_long = unread.len() > config.line_bytes_max;
        let mut cut = reading.splitter.next(unread, width);
        if cut.is_none() {
            let after = match (self.complete, is_long) {
                (true, _) => Some(After::All),
                (_, true) => Some(After::Some),
                _ => self.text.window.is_idle().then_some(After::Growing),
            };
            cut =
                after.and_then(|after| reading.splitter.row_with_open_quote(unread, width, after));
        }
        let record = match &cut {
            Some(cut) => cut.record.len(),
            None => csv::without_line_break(unread).len(),
        };
        if record > config.line_bytes_max {
            self.oversized(cut.map(|cut| cut.length), config)?;
            return Ok(Some(Met::TooLong));
        }
        if cut.is_some() || !self.complete {
            return Ok(cut.map(Met::Record));
        }
        self.rest(config)
    }

    /// Returns what is left at the end of a file that nothing will be added to.
    fn rest(&mut self, config: &LocalFilesConfig) -> Result<Option<Met>, ConnectorError> {
        // What is cut off in the middle of compressed data is no record.
        self.text
            .finish()
            .map_err(|error| unreadable(&self.path, error))?;
        let unread = self.text.unread();
        let Some(reading) = self.reading.as_mut().filter(|_| !unread.is_empty()) else {
            return Ok(None);
        };
        let (cut, is_open) = reading.splitter.rest(unread);
        if is_open {
            let line = self.line(cut.record.start, config)?;
            tracing::warn!(
                file = %self.path.display(),
                line,
                "the file ends within the record that begins in this line"
            );
        }
        Ok(Some(Met::Record(cut)))
    }

    fn message(
        &mut self,
        cut: &Cut,
        config: &LocalFilesConfig,
    ) -> Result<Option<Message>, ConnectorError> {
        self.check_encoding(cut, config)?;
        let open_line = match cut.open_quote {
            Some(open) => Some(self.line_with_open_quote(cut.record.start + open, config)?),
            None => None,
        };
        let Some(reading) = &mut self.reading else {
            return Ok(None);
        };
        let record = &self.text.unread()[cut.record.clone()];
        let Some(made) = reading.payload(record, cut.open_quote) else {
            return Ok(None);
        };
        let decimal_comma = reading.manner.decimal_comma;
        let is_damaged = made.is_damaged && !std::mem::replace(&mut reading.said, made.is_damaged);
        let check = crc32fast::hash(record);
        let series = self.series()?;
        let id = format!("{series:016x}-{}-{check:08x}", self.text.place());
        let mut payload = Payload::from(made.payload);
        let path = config.key_field.as_deref();
        let key = path.and_then(|path| ordering_key(&mut payload, path));
        let mut message = Message::new(id, payload).with_table(self.name.clone());
        message.key = key;
        if let Some(Mismatch { expected, found }) = made.mismatch {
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
            let line = self.line(cut.record.start, config)?;
            tracing::warn!(
                file = %self.path.display(),
                line,
                "a text is not UTF-8 and is left as it is, in CSV as `NAME_base64`, and others like it too; if the \
                 file has another encoding, set `encoding`"
            );
        }
        Ok(Some(message))
    }

    fn line_with_open_quote(
        &mut self,
        ahead: usize,
        config: &LocalFilesConfig,
    ) -> Result<u64, ConnectorError> {
        let line = self.line(ahead, config)?;
        tracing::warn!(
            file = %self.path.display(),
            line,
            "a quote opens in this line and is never closed; the row is taken as it stands there"
        );
        Ok(line)
    }

    /// Finds the encoding anew where a file began with ASCII only and goes on with letters that are not UTF-8.
    fn check_encoding(
        &mut self,
        cut: &Cut,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let unread = self.text.unread();
        let record = &unread[cut.record.clone()];
        let is_found =
            config.as_told || config.encoding.is_some() || config.format == RecordFormat::Raw;
        let Some(reading) = &mut self.reading else {
            return Ok(());
        };
        if is_found || reading.is_utf8 || reading.manner.encoding.is_some() || record.is_ascii() {
            return Ok(());
        }
        let sample = &unread[..unread.len().min(64 * 1024)];
        match encoding::judge(sample) {
            Verdict::Is(found) if found.is_single_byte() && str::from_utf8(record).is_err() => {
                reading.manner.encoding = Some(found);
                let line = self.line(cut.record.start, config)?;
                tracing::info!(
                    file = %self.path.display(),
                    line,
                    encoding = found.name(),
                    "from this line on the file has letters that are not ASCII"
                );
            }
            _ => reading.is_utf8 = true,
        }
        Ok(())
    }

    /// Leaves out a record that is too long, all of it if its length is known, or says that it is there.
    fn oversized(
        &mut self,
        length: Option<usize>,
        config: &LocalFilesConfig,
    ) -> Result<(), ConnectorError> {
        let (place, most) = (self.text.place(), config.line_bytes_max);
        let reading = self.reading.as_ref();
        let is_header = reading.is_some_and(Reading::is_header);
        if config.oversized == Oversized::Stop || is_header {
            let line = self.line(0, config)?;
            let path = self.path.display();
            let message = format!(
                "record at offset {place} of `{path}`, line {line}, is longer than {most} bytes; raise \
                 `line_bytes_max` or set `oversized: skip`"
            );
            return Err(ConnectorError::new(ErrorKind::Corrupt, message));
        }
        self.skipping = Some(place);
        if let Some(length) = length {
            self.pass(length);
            self.skipped();
        }
        Ok(())
    }

    /// Leaves out the rest of a record; false if its end is not there yet.
    fn skip(&mut self) -> bool {
        let Some(reading) = &mut self.reading else {
            return true;
        };
        let (length, is_end) = reading.splitter.skip(self.text.unread());
        self.text.consume(length);
        if !is_end && !self.complete {
            return false;
        }
        reading.splitter.reset();
        self.skipped();
        true
    }

    /// I6: a record is never left out silently.
    fn skipped(&mut self) {
        if let Some(from) = self.skipping.take() {
            tracing::warn!(
                file = %self.path.display(),
                offset = from,
                bytes = self.text.place() - from,
                "record is too long and was left out"
            );
        }
    }

    /// Returns the number of the line that stands `ahead` bytes of text behind the reader.
    fn line(&mut self, ahead: usize, config: &LocalFilesConfig) -> Result<u64, ConnectorError> {
        let manner = self.reading.as_ref().map(|reading| reading.manner);
        let manner = manner.unwrap_or_default();
        let (place, end_byte) = (self.text.place(), manner.line_end.byte());
        let fresh = memchr::memchr_iter(end_byte, &self.text.unread()[..ahead]).count() as u64;
        let lines = match self.lines.take() {
            Some(lines) => Ok(lines),
            None => self
                .text
                .window
                .file
                .try_clone()
                .and_then(|file| Text::begin(file, &manner, config.sheet.as_deref()))
                .map(|text| Lines { text, behind: 0 }),
        };
        let counted = lines.and_then(|mut lines| {
            let mut passed = 0;
            lines.text.advance(place, |text| {
                passed += memchr::memchr_iter(end_byte, text).count() as u64;
            })?;
            lines.behind += passed;
            Ok(lines)
        });
        let lines = counted.map_err(|error| unreadable(&self.path, error))?;
        let line = lines.behind + fresh + 1;
        self.lines = Some(lines);
        Ok(line)
    }
}

/// Counts lines behind the reader, from the place where they were counted last.
struct Lines {
    text: Text,
    behind: u64,
}
