//! Parses the object that is currently being read.

use std::{collections::VecDeque, ops::Range};

use hermod_connectors_kit::text::key::ordering_key;
use hermod_formats::{
    internal::{
        annotate_streamed, keep_leading_zeros, streamed_container_row, streamed_header_fields,
    },
    records::{
        ParsedRecord, RecordFormat, pieces::StreamingRecordReader, sample::RecordFormatError,
    },
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, Payload};

use super::{config::ObjectSourceSettings, encoded::EncodedObject, listing::ListedObject};
use crate::partitions::HivePartitions;
use crate::uneven_row;

#[cfg(feature = "parquet")]
use super::config::ObjectInputFormat;

/// Number of bytes fetched per request. Using ranges means that no request stays open under
/// backpressure.
const FETCH_BYTES: u64 = 8 << 20;

/// The parser for an object's format.
enum ObjectRecordParser {
    Text(Box<StreamingRecordReader>),
    #[cfg(feature = "parquet")]
    Parquet(Box<super::parquet::ParquetRowReader>),
}

/// An object being read, and the progress through it.
pub(super) struct CurrentObject {
    pub(super) entry: ListedObject,
    parser: ObjectRecordParser,
    /// Decompresses the object for the parser, until it has reached the end.
    encoded: Option<Box<EncodedObject>>,
    partitions: HivePartitions,
    /// Number of bytes received.
    bytes_received: u64,
    /// Number of records emitted, including those from an earlier run.
    pub(super) records_emitted: u64,
    /// Number of records to skip because an earlier run emitted them.
    records_to_skip: u64,
    /// Number of records parsed.
    records_parsed: u64,
    /// Records that were parsed but not emitted yet.
    ready: VecDeque<Message>,
    /// Whether the object has no more records.
    is_exhausted: bool,
    /// The error that prevents further reading.
    deferred_error: Option<ConnectorError>,
    /// Whether the warning about invalid UTF-8 was logged.
    has_warned: bool,
}

/// The next result of reading an object.
pub(super) enum ObjectReadStep {
    /// A record, and whether it is the last one.
    Message(Box<Message>, bool),
    /// This byte range must be fetched first.
    NeedsBytes(Range<u64>),
    /// No records are left.
    End,
}

impl CurrentObject {
    /// Starts reading an object, skipping the records that an earlier run emitted.
    pub(super) fn new(entry: ListedObject, skip: u64, settings: &ObjectSourceSettings) -> Self {
        let parser = match settings.format {
            #[cfg(feature = "parquet")]
            ObjectInputFormat::Parquet => ObjectRecordParser::Parquet(Box::default()),
            _ => {
                let mut reader = StreamingRecordReader::new(
                    settings.text_options.clone(),
                    settings.sheet.clone(),
                );
                keep_leading_zeros(&mut reader, settings.keep_leading_zeros);
                ObjectRecordParser::Text(Box::new(reader))
            }
        };
        Self {
            is_exhausted: entry.bytes == 0,
            deferred_error: None,
            encoded: None,
            partitions: HivePartitions::of(&entry.key),
            entry,
            parser,
            bytes_received: 0,
            records_emitted: skip,
            records_to_skip: skip,
            records_parsed: 0,
            ready: VecDeque::new(),
            has_warned: false,
        }
    }

    /// Supplies the requested bytes. `encoding` is the object's `Content-Encoding`.
    pub(super) fn push(
        &mut self,
        bytes: &[u8],
        encoding: Option<&str>,
    ) -> Result<(), ConnectorError> {
        if let Some(encoding) = encoding.filter(|_| self.bytes_received == 0) {
            let is_parquet = !matches!(self.parser, ObjectRecordParser::Text(_));
            self.encoded =
                EncodedObject::detect(encoding, bytes, self.entry.bytes, is_parquet).map(Box::new);
        }
        self.bytes_received += bytes.len() as u64;
        let Some(encoded) = &mut self.encoded else {
            return self.feed_parser(bytes);
        };
        encoded.push(bytes).map_err(|error| {
            ConnectorError::new(ErrorKind::Unavailable, "cannot spool the object to disk")
                .with_source(error)
        })
    }

    /// Decompresses more of a fully received object, and returns whether there was any to do.
    fn decode_more(&mut self) -> Result<bool, ConnectorError> {
        let Some(encoded) = self
            .encoded
            .as_mut()
            .filter(|_| self.bytes_received >= self.entry.bytes)
        else {
            return Ok(false);
        };
        let chunk = encoded.next_chunk().map_err(|error| {
            let message = format!(
                "object `{}` does not match its `Content-Encoding`: {error}",
                self.entry.key
            );
            ConnectorError::new(ErrorKind::Corrupt, message)
        })?;
        if chunk.is_empty() {
            self.encoded = None;
        }
        self.feed_parser(&chunk).map(|()| true)
    }

    #[cfg_attr(
        not(feature = "parquet"),
        expect(
            clippy::unnecessary_wraps,
            reason = "only spooling Parquet files can fail"
        )
    )]
    fn feed_parser(&mut self, bytes: &[u8]) -> Result<(), ConnectorError> {
        match &mut self.parser {
            ObjectRecordParser::Text(parser) => {
                parser.push(bytes);
                Ok(())
            }
            #[cfg(feature = "parquet")]
            ObjectRecordParser::Parquet(rows) => rows.push(bytes),
        }
    }

    /// Advances to the next record.
    ///
    /// # Errors
    /// Returns a `Corrupt` error if the rest of the object cannot be read.
    pub(super) fn advance(
        &mut self,
        settings: &ObjectSourceSettings,
    ) -> Result<ObjectReadStep, ConnectorError> {
        // Look one record ahead to know whether a record is the last.
        while self.ready.len() < 2 && !self.is_exhausted && self.deferred_error.is_none() {
            match self.parse_next(settings) {
                Ok(Some(message)) => self.ready.push_back(message),
                Ok(None) if self.is_exhausted => {}
                Ok(None) => {
                    let end = self.entry.bytes.min(self.bytes_received + FETCH_BYTES);
                    return Ok(ObjectReadStep::NeedsBytes(self.bytes_received..end));
                }
                // Emit the records that precede the error first.
                Err(error) => self.deferred_error = Some(error),
            }
        }
        if let Some(message) = self.ready.pop_front() {
            self.records_emitted += 1;
            let is_last = self.is_exhausted && self.ready.is_empty();
            return Ok(ObjectReadStep::Message(Box::new(message), is_last));
        }
        self.deferred_error
            .take()
            .map_or(Ok(ObjectReadStep::End), Err)
    }

    /// Defers an error until the buffered records have been emitted.
    pub(super) fn defer_error(&mut self, error: ConnectorError) {
        self.deferred_error = Some(error);
    }

    /// Returns the size of the next buffered message, or 0 if there is none.
    pub(super) fn next_size(&self) -> usize {
        self.ready.front().map_or(0, Message::size)
    }

    /// Parses the next record if enough data is available, and detects the end of the object.
    fn parse_next(
        &mut self,
        settings: &ObjectSourceSettings,
    ) -> Result<Option<Message>, ConnectorError> {
        loop {
            let is_complete = self.bytes_received >= self.entry.bytes && self.encoded.is_none();
            let message = match &mut self.parser {
                ObjectRecordParser::Text(parser) => {
                    if is_complete {
                        parser.end();
                    }
                    let record = parser.next(settings.max_record_bytes);
                    let record = record.map_err(|error| parse_error(&self.entry, &error))?;
                    record.map(|record| {
                        if record.made.is_damaged && !std::mem::replace(&mut self.has_warned, true)
                        {
                            warn_of_invalid_utf8(&self.entry, record.line);
                        }
                        text_message(record, parser, settings)
                    })
                }
                #[cfg(feature = "parquet")]
                ObjectRecordParser::Parquet(rows) if is_complete => {
                    rows.next_row(&self.entry.key)?
                }
                #[cfg(feature = "parquet")]
                ObjectRecordParser::Parquet(_) => None,
            };
            let Some(mut message) = message else {
                if self.decode_more()? {
                    continue;
                }
                self.is_exhausted = is_complete;
                return Ok(None);
            };
            self.records_parsed += 1;
            if self.records_parsed <= self.records_to_skip {
                continue;
            }
            message.id =
                format!("{:016x}-{}", self.entry.fingerprint(), self.records_parsed).into();
            message.table = self.entry.key.clone();
            self.partitions.add_to_metadata(&mut message);
            if settings.hive_partitions {
                self.partitions.add_to_payload(&mut message);
            }
            if let Some(path) = &settings.key_field {
                message.key = ordering_key(&mut message.payload, path);
            }
            return Ok(Some(message));
        }
    }
}

fn text_message(
    record: ParsedRecord,
    reader: &StreamingRecordReader,
    settings: &ObjectSourceSettings,
) -> Message {
    let line = record.line;
    let mut message = Message::new("", Payload::from(record.made.payload));
    if let Some(row) = streamed_container_row(reader) {
        return message.with_row(row);
    }

    let mut defect = uneven_row::flag(
        &mut message,
        record.made.mismatch,
        streamed_header_fields(reader),
        settings.uneven_rows,
    );
    annotate_streamed(reader, &mut message.metadata);
    if record.is_open && settings.text_options.format == RecordFormat::Csv {
        message
            .metadata
            .set("csv_open_quote_line", line.to_string());
    } else if record.is_open {
        defect = Some("the object ends in the middle of this record".to_owned());
    }

    match defect {
        Some(defect) => message.with_unreadable(format!("line {line}: {defect}")),
        None => message,
    }
}

fn warn_of_invalid_utf8(entry: &ListedObject, line: usize) {
    tracing::warn!(
        object = %entry.key,
        line,
        "a value is not valid UTF-8. Such values are passed through unchanged, in CSV as \
         `NAME_base64`. If the object uses another encoding, set `encoding`"
    );
}

fn parse_error(entry: &ListedObject, error: &RecordFormatError) -> ConnectorError {
    let message = error.of(&format!("object `{}`", entry.key));
    ConnectorError::new(ErrorKind::Corrupt, message)
}
