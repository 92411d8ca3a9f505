//! Buffers the contents of an object that has not been written yet.

use std::path::Path;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use hermod_connectors_kit::text::csv_records::{CsvRecordEncoder, row};
#[cfg(feature = "parquet")]
use hermod_formats::parquet::FileColumns;
use hermod_sdk::{Column, Message, Operation, OutputFormat, Payload, Text};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use tempfile::{SpooledTempFile, spooled_tempfile, spooled_tempfile_in};

use super::{
    config::{ObjectFormat, ObjectSinkSettings},
    spill::ObjectText,
};
use crate::objects::client::ObjectContentMarker;

/// A message encoded for the object's format.
#[derive(Clone)]
pub(super) enum ObjectEntry {
    /// A line of text.
    Text(Bytes),
    /// A CSV row.
    Row(Payload),
    /// A JSON object whose fields become columns, with the row schema if known.
    #[cfg(feature = "parquet")]
    Fields(Bytes, Option<std::sync::Arc<hermod_sdk::RowSchema>>),
}

impl ObjectEntry {
    /// Encodes a message in a text format, or returns the reason it cannot be.
    pub(super) fn encode(message: &Message, settings: &ObjectSinkSettings) -> Result<Self, String> {
        let format = settings.format;
        let is_delete = message.operation == Operation::Delete && message.payload.is_empty();
        let has_deletes = format == ObjectFormat::Json;
        if !has_deletes && (is_delete || message.payload.is_absent()) {
            return Err(
                "the message has no payload to write. Use `format: json` to include deletes"
                    .to_owned(),
            );
        }
        let line = |format: OutputFormat| format.line(message).map_err(|error| error.to_string());
        Ok(match format {
            ObjectFormat::Payload => Self::Text(line(OutputFormat::Payload)?),
            ObjectFormat::Json => Self::Text(line(OutputFormat::Json)?),
            ObjectFormat::Csv => {
                let mut payload = message.payload.clone();
                let object = row(&mut payload)?.as_object();
                if settings.csv.columns.is_empty() && object.is_none_or(Map::is_empty) {
                    return Err("payload has no fields to use as CSV columns".to_owned());
                }
                Self::Row(payload)
            }
            ObjectFormat::Parquet => {
                return Err("this build of Hermod does not include Parquet support".to_owned());
            }
        })
    }
}

/// The structure of an object's contents.
enum ObjectLayout {
    Lines,
    Table(CsvRecordEncoder),
    #[cfg(feature = "parquet")]
    Columns(FileColumns),
}

/// An object that messages are being added to.
pub(super) struct PendingObject {
    /// The object key without its suffix.
    pub(super) name: String,
    /// The rendered key prefix.
    pub(super) prefix: Text,
    pub(super) first_seq: u64,
    last_seq: u64,
    /// Marker of the object that an earlier run wrote under this key.
    existing: Option<ObjectContentMarker>,
    layout: ObjectLayout,
    /// Whether no message has been added yet.
    pub(super) is_empty: bool,
    digest: Sha256,
    /// Total length of the lines in bytes.
    length: u64,
    /// The last message known to be stored already, as part of a longer object.
    stored_up_to: Option<u64>,
    pub(super) text: ObjectText,
}

/// Contents that are shorter than the existing object with the same key, and may be a prefix of it.
pub(super) struct PartialObjectContent {
    /// The object key without its suffix.
    pub(super) name: String,
    /// Total length of the lines in bytes.
    pub(super) length: u64,
    /// Digest of the lines.
    pub(super) digest: String,
}

/// A complete object that is ready to be encoded and uploaded.
pub(super) struct FinishedObject {
    pub(super) name: String,
    pub(super) marker: ObjectContentMarker,
    /// Whether an identical object already exists.
    pub(super) is_stored: bool,
    /// The buffered lines.
    pub(super) text: ObjectText,
    /// The columns that the source described.
    #[cfg_attr(
        not(feature = "parquet"),
        expect(dead_code, reason = "only Parquet has columns")
    )]
    pub(super) columns: Vec<Column>,
}

/// Creates a spool that stays in memory up to a limit, then spills to an anonymous temporary file.
pub(super) fn spool(memory_limit: usize, directory: Option<&Path>) -> SpooledTempFile {
    match directory {
        Some(directory) => spooled_tempfile_in(memory_limit, directory),
        None => spooled_tempfile(memory_limit),
    }
}

impl PendingObject {
    /// Starts an object whose layout is determined by its first message.
    pub(super) fn new(
        prefix: Text,
        name: String,
        first_seq: u64,
        entry: &ObjectEntry,
        settings: &ObjectSinkSettings,
        existing: Option<ObjectContentMarker>,
    ) -> Self {
        Self {
            name,
            prefix,
            first_seq,
            last_seq: first_seq,
            // An object that ends before this one starts cannot be from this sink.
            existing: existing.filter(|marker| marker.last_seq >= first_seq),
            layout: match entry {
                ObjectEntry::Text(_) => ObjectLayout::Lines,
                ObjectEntry::Row(_) => {
                    ObjectLayout::Table(CsvRecordEncoder::new(settings.csv.clone(), None))
                }
                #[cfg(feature = "parquet")]
                ObjectEntry::Fields(_, row_schema) => {
                    ObjectLayout::Columns(FileColumns::new(row_schema.as_ref()))
                }
            },
            is_empty: true,
            digest: Sha256::new(),
            length: 0,
            stored_up_to: None,
            text: ObjectText::default(),
        }
    }

    /// Returns whether the existing object with this key ended before the given sequence number.
    pub(super) fn ends_before(&self, sequence: u64) -> bool {
        self.existing
            .as_ref()
            .is_some_and(|marker| marker.last_seq < sequence)
    }

    /// Returns whether a message is compatible with the object's layout.
    pub(super) fn accepts(&self, entry: &ObjectEntry) -> bool {
        match (&self.layout, entry) {
            (ObjectLayout::Table(encoder), ObjectEntry::Row(payload)) => {
                let mut payload = payload.clone();
                let object = payload.value().ok().and_then(Value::as_object);
                object.is_some_and(|object| encoder.accepts(object))
            }
            #[cfg(feature = "parquet")]
            (ObjectLayout::Columns(existing), ObjectEntry::Fields(_, row_schema)) => {
                existing.accepts(row_schema.as_deref())
            }
            _ => true,
        }
    }

    /// Adds a message. Returns its length, or the reason it was rejected.
    pub(super) fn push(&mut self, sequence: u64, line: ObjectEntry) -> Result<usize, String> {
        #[cfg(feature = "parquet")]
        if let (ObjectLayout::Columns(columns), ObjectEntry::Fields(_, Some(row_schema))) =
            (&mut self.layout, &line)
        {
            columns.add(row_schema);
        }
        let mut text = Vec::new();
        match (&mut self.layout, line) {
            (ObjectLayout::Table(encoder), ObjectEntry::Row(mut payload)) => {
                encoder.push(&mut text, row(&mut payload)?)?;
                if self.is_empty {
                    text = [encoder.header_line(), text].concat();
                }
            }
            (_, ObjectEntry::Text(line)) => text = [&line[..], b"\n"].concat(),
            #[cfg(feature = "parquet")]
            (_, ObjectEntry::Fields(line, _)) => text = [&line[..], b"\n"].concat(),
            (_, ObjectEntry::Row(_)) => {
                return Err("the message does not match the object's format".to_owned());
            }
        }
        self.digest.update(&text);
        self.length += text.len() as u64;
        self.text.tail.extend_from_slice(&text);
        self.is_empty = false;
        self.last_seq = self.last_seq.max(sequence);
        Ok(text.len())
    }

    /// Returns whether the existing object has more messages than have been redelivered so far.
    fn is_shorter_than_existing(&self) -> bool {
        let existing = self.existing.as_ref();
        !self.is_empty && existing.is_some_and(|marker| marker.last_seq > self.last_seq)
    }

    /// Returns the contents to compare against a longer existing object, if there is one.
    pub(super) fn unverified_content(&self) -> Option<PartialObjectContent> {
        (self.is_shorter_than_existing() && !self.is_stored()).then(|| PartialObjectContent {
            name: self.name.clone(),
            length: self.length,
            digest: BASE64_STANDARD.encode(self.digest.clone().finalize()),
        })
    }

    /// Returns whether all buffered messages are known to be stored already.
    pub(super) fn is_stored(&self) -> bool {
        self.is_shorter_than_existing() && self.stored_up_to == Some(self.last_seq)
    }

    /// Records that all buffered messages are already stored.
    pub(super) fn mark_stored(&mut self) {
        self.stored_up_to = Some(self.last_seq);
    }

    /// Finishes the object.
    pub(super) fn finish(self) -> FinishedObject {
        let marker = ObjectContentMarker {
            last_seq: self.last_seq,
            digest: BASE64_STANDARD.encode(self.digest.finalize()),
        };
        FinishedObject {
            name: self.name,
            is_stored: self.existing.as_ref() == Some(&marker),
            marker,
            text: self.text,
            columns: match self.layout {
                #[cfg(feature = "parquet")]
                ObjectLayout::Columns(columns) => columns.into_columns(),
                _ => Vec::new(),
            },
        }
    }
}
