//! Decides whether a file is a whole file of its format, or the remains of a failed download.
//!
//! The source itself is lenient: it goes by a file's content, and takes the records that are there.
//! That is not enough for a file that is about to replace other data.

use std::{path::Path, sync::Arc};

use hermod_connectors_kit::disk;
use hermod_formats::{
    UnevenRows,
    internal::header_fields,
    records::{
        RecordFormat,
        detected::{Compression, DetectedFormat, JsonLayout},
        record::HOLE_BYTES_MIN,
    },
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, Text};
use serde::de::IgnoredAny;
use tracing::subscriber::{NoSubscriber, with_default};

use super::{
    LocalFilesConfig, ReadMode, detect::read_error, identity::bytes_at, open_file::OpenSourceFile,
    window::FillOutcome,
};
use crate::uneven_row;

/// The extensions of the formats that are not plain text.
const BINARY_EXTENSIONS: [&str; 11] = [
    "avro", "bz2", "gz", "ods", "parquet", "xls", "xlsb", "xlsm", "xlsx", "xz", "zst",
];

/// Reads a file to its end with a source's settings. This function blocks.
///
/// # Errors
/// Fails if the file is unreadable, cut short, or not of the format that its name says. A malformed
/// record in a whole file is no error. Text that is followed is not read, because it may still grow.
pub fn ensure_whole_file(path: &Path, config: &LocalFilesConfig) -> Result<(), ConnectorError> {
    let extension = extension_of(path);
    if config.mode == ReadMode::Follow && !BINARY_EXTENSIONS.contains(&&*extension) {
        return Ok(());
    }
    let mut config = config.clone();
    config.mode = ReadMode::Once;

    // The source logs the same warnings when it reads the file.
    let outline = with_default(NoSubscriber::new(), || FileOutline::read(path, &config))?;
    outline.check(path, &config).map_err(|defect| {
        ConnectorError::new(ErrorKind::Corrupt, format!("`{}` {defect}", path.display()))
    })
}

#[derive(Debug, thiserror::Error)]
enum FileDefect {
    #[error("is empty")]
    Empty,
    #[error("is not a .{0} file")]
    OtherFormat(String),
    #[error("ends in the middle of a record")]
    PartialRecord,
    #[error(
        "ends in a row with too few fields and no line break. If it is complete, set `uneven_rows` to `keep`"
    )]
    PartialRow,
    #[error("ends before its JSON array does")]
    OpenArray,
    #[error("ends in text that is not JSON")]
    InvalidJson,
    #[error("has one JSON value, which is not a row")]
    LoneValue,
    #[error("has no readable row")]
    NoReadableRow,
    #[error("ends in zero bytes instead of text")]
    Unwritten,
    #[error(
        "has no rows, and its text may be an error message or a part of a header. If it is the header, set `header_line`"
    )]
    DoubtfulHeader,
}

/// What a pass over a file has found.
#[derive(Default)]
struct FileOutline {
    format: DetectedFormat,
    columns: usize,
    records: u64,
    unreadable_records: u64,
    short_rows: u64,
    last_record: Option<Message>,
    /// The last piece of text that is not blank: a record, a header, or the end of an array.
    last_text: Vec<u8>,
    has_closing_bracket: bool,
    has_unclosed_record: bool,
    ends_in_zeros: bool,
}

impl FileOutline {
    fn read(path: &Path, config: &LocalFilesConfig) -> Result<Self, ConnectorError> {
        let mut file = OpenSourceFile::open(&Text::new(), path.to_owned(), Arc::default(), config)
            .map_err(|error| read_error(path, error))?;

        let mut outline = Self::default();
        loop {
            if let Some(mut record) = file.peek(config)? {
                outline.has_unclosed_record |= file.is_record_unclosed();
                outline.add(record.message.take(), file.text_of(&record));
                file.consume(record);
            } else if file.is_complete {
                break;
            } else {
                file.is_complete = file.fill()? != FillOutcome::More;
            }
        }

        if let Some(parser) = file.parser() {
            outline.format = parser.manner;
            outline.columns = header_fields(parser).unwrap_or_default();
        }
        if file.is_uncompressed() {
            // Some programs give a file its full size before they download it.
            let length = HOLE_BYTES_MIN as u64;
            let start = file.identity.bytes.saturating_sub(length);
            let tail = disk::open(path)
                .and_then(|file| bytes_at(&file, start, length))
                .map_err(|error| read_error(path, error))?;
            outline.ends_in_zeros = tail == [0; HOLE_BYTES_MIN];
        }
        Ok(outline)
    }

    fn add(&mut self, record: Option<Message>, text: &[u8]) {
        if !text.trim_ascii().is_empty() {
            text.clone_into(&mut self.last_text);
        }

        if let Some(record) = record {
            self.records += 1;
            self.unreadable_records += u64::from(record.unreadable().is_some());
            self.short_rows += u64::from(uneven_row::is_short(&record));
            self.last_record = Some(record);
            self.has_closing_bracket = false;
        } else {
            self.has_closing_bracket |= text.contains(&b']');
        }
    }

    fn check(&self, path: &Path, config: &LocalFilesConfig) -> Result<(), FileDefect> {
        let extension = extension_of(path);
        match self.format.compression {
            // Their readers have failed if a part is missing.
            Compression::Workbook | Compression::Parquet | Compression::Avro => return Ok(()),
            Compression::None
                if BINARY_EXTENSIONS.contains(&&*extension)
                    && config.compression.is_none()
                    && !self.is_table(config.format) =>
            {
                return Err(FileDefect::OtherFormat(extension));
            }
            _ => {}
        }
        if self.ends_in_zeros {
            return Err(FileDefect::Unwritten);
        }
        if self.has_unclosed_record {
            return Err(FileDefect::PartialRecord);
        }

        match config.format {
            RecordFormat::Csv => self.check_csv(config),
            RecordFormat::Ndjson => self.check_json(path),
            RecordFormat::Raw => Ok(()),
        }
    }

    /// Returns whether text under another format's name is more than an error message. Programs
    /// export delimited text as `.xls`, and browsers decompress downloads.
    fn is_table(&self, format: RecordFormat) -> bool {
        if format == RecordFormat::Csv {
            return self.columns > 1 && self.records > self.short_rows;
        }
        self.records > 1
    }

    fn check_csv(&self, config: &LocalFilesConfig) -> Result<(), FileDefect> {
        // This is how an indented JSON document ends.
        if matches!(self.last_text.trim_ascii(), b"}" | b"]") {
            return Err(FileDefect::OtherFormat("csv".to_owned()));
        }
        if let Some(row) = &self.last_record {
            if self.unreadable_records == self.records {
                return Err(FileDefect::NoReadableRow);
            }
            let is_only_short_row = self.short_rows == 1 && uneven_row::is_short(row);
            let keeps_short_rows = config.uneven_rows == Some(UnevenRows::Keep);
            if is_only_short_row && !self.ends_in_line_break() && !keeps_short_rows {
                return Err(FileDefect::PartialRow);
            }
            return Ok(());
        }

        if !config.has_header {
            return Ok(());
        }
        if self.last_text.is_empty() {
            return Err(FileDefect::Empty);
        }
        if config.header_line.is_none() && (self.is_header_a_phrase() || !self.ends_in_line_break())
        {
            return Err(FileDefect::DoubtfulHeader);
        }
        Ok(())
    }

    /// Returns whether the only line reads like `Unauthorized` or `Sorry, try again later`.
    fn is_header_a_phrase(&self) -> bool {
        let text = &self.last_text[..];
        let is_capitalized = matches!(text, [b'A'..=b'Z', b'a'..=b'z', ..]);
        if self.columns == 1 {
            is_capitalized || text.contains(&b' ')
        } else {
            is_capitalized && text.windows(2).any(|pair| pair == b", ")
        }
    }

    fn check_json(&self, path: &Path) -> Result<(), FileDefect> {
        if self.format.layout == JsonLayout::Array {
            return self
                .has_closing_bracket
                .then_some(())
                .ok_or(FileDefect::OpenArray);
        }

        let Some(record) = &self.last_record else {
            // JSON Lines may have no line, but a JSON document must have a value.
            let is_document =
                extension_of(path) == "json" || extension_of(&path.with_extension("")) == "json";
            return if is_document {
                Err(FileDefect::Empty)
            } else {
                Ok(())
            };
        };
        match serde_json::from_slice::<IgnoredAny>(&record.payload.bytes()) {
            Ok(_) if self.records == 1 && !self.last_text.contains(&b'{') => {
                Err(FileDefect::LoneValue)
            }
            Ok(_) => Ok(()),
            Err(error) if error.is_eof() => Err(FileDefect::PartialRecord),
            Err(_) => Err(FileDefect::InvalidJson),
        }
    }

    fn ends_in_line_break(&self) -> bool {
        matches!(self.last_text.last(), Some(b'\n' | b'\r'))
    }
}

fn extension_of(path: &Path) -> String {
    path.extension()
        .unwrap_or_default()
        .to_string_lossy()
        .to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn check(name: &str, content: &[u8]) -> Result<(), ConnectorError> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(name);
        std::fs::write(&path, content).unwrap();

        let format = if name.contains("json") {
            "ndjson"
        } else {
            "csv"
        };
        let config = json!({"local_path": path, "format": format, "mode": "once"});
        ensure_whole_file(&path, &serde_json::from_value(config).unwrap())
    }

    #[test]
    fn refuses_what_a_failed_download_leaves() {
        for extension in BINARY_EXTENSIONS.into_iter().chain(["csv", "json"]) {
            for content in [
                "",
                "\n",
                "PK",
                "404 page not found\n",
                "<html>\n</html>\n",
                "\0\0\0\0\0",
            ] {
                let name = format!("a.{extension}");
                assert!(
                    check(&name, content.as_bytes()).is_err(),
                    "{name}: {content:?}"
                );
            }
        }
    }

    #[test]
    fn refuses_text_that_is_cut_short_or_an_error_message() {
        for (name, content) in [
            ("a.csv", "Unauthorized\n"),
            ("a.csv", "Sorry, try again later\n"),
            ("a.csv", "{\n  \"error\": \"denied\"\n}\n"),
            ("a.json", "404\n"),
            ("a.csv", "a,b\n1,2,3\n"),
            ("a.csv", "item,to"),
            ("a.csv", "item,total\npen,1\nin"),
            ("a.csv", "item,note\npen,a\nink,\"b"),
            ("a.csv", "item,total\npen,1\n\0\0\0\0"),
            ("a.ndjson", "{\"a\":1}\n{\"a\":"),
        ] {
            assert!(check(name, content.as_bytes()).is_err(), "{content:?}");
        }

        for array in ["[{\"a\":[1]},{\"a\":\"]\"}]", "[\n{\"a\":1},\n{\"a\":2}\n]"] {
            for length in 0..=array.len() {
                let result = check("a.json", &array.as_bytes()[..length]);
                assert_eq!(
                    result.is_ok(),
                    length == array.len(),
                    "{}",
                    &array[..length]
                );
            }
        }
    }

    #[test]
    fn accepts_whole_files_even_without_rows_or_with_bad_ones() {
        for (name, content) in [
            ("a.csv", "item,total\n"),
            ("a.csv", "item,total\npen,1"),
            ("a.csv", "item,total\npen,1\nink,2,3\npad,4\nclip\n"),
            ("a.xls", "item\ttotal\npen\t1\n"),
            ("a.json", "[]"),
            ("a.ndjson", ""),
            ("a.ndjson", "{\"a\":1}\nbad\n{\"a\":2}"),
        ] {
            assert!(check(name, content.as_bytes()).is_ok(), "{content:?}");
        }
    }
}
