//! The detected format of a file, which determines how its bytes are split into records.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    backslash,
    csv::{CsvDialect, CsvScanner},
    encoding,
    options::RecordOptions,
};
#[doc(hidden)]
pub use crate::compat::records_manner::*;

/// The detected format of a file. It is stored with the source position so that reading resumes the
/// same way after a restart.
///
/// The default is uncompressed UTF-8 with LF line endings and either comma-separated fields with a
/// header on the first line or one JSON value per line. A position stored without a format implies
/// this default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct DetectedFormat {
    /// The compression or container format.
    #[serde(skip_serializing_if = "is_default")]
    pub compression: Compression,
    /// Number of decompressed bytes already read from a compressed file.
    #[serde(skip_serializing_if = "is_default")]
    pub unpacked: u64,
    /// The character encoding. Defaults to UTF-8.
    #[serde(skip_serializing_if = "is_default")]
    pub encoding: Option<&'static Encoding>,
    /// The line terminator.
    #[serde(skip_serializing_if = "is_default")]
    pub line_end: LineEnd,
    /// CSV: the field delimiter. Defaults to a comma.
    #[serde(skip_serializing_if = "is_default")]
    pub separator: Option<char>,
    /// CSV: whether a space after the delimiter is part of the delimiter.
    #[serde(skip_serializing_if = "is_default")]
    pub spaced: bool,
    /// CSV: the character that encloses fields containing delimiters or line breaks.
    #[serde(skip_serializing_if = "is_default")]
    pub quote: Quote,
    /// CSV: whether numbers use a decimal comma, if known. Resolves numbers that are ambiguous on
    /// their own.
    #[serde(skip_serializing_if = "is_default")]
    pub decimal_comma: Option<bool>,
    /// CSV: the number of lines before the header.
    #[serde(skip_serializing_if = "is_default")]
    pub above: u32,
    /// CSV: whether the last columns are unnamed. Their fields are omitted when empty.
    #[serde(skip_serializing_if = "is_default")]
    pub unnamed: bool,
    /// JSON: the layout of the values.
    #[serde(skip_serializing_if = "is_default")]
    pub layout: JsonLayout,
}

impl DetectedFormat {
    /// Returns a value that orders positions within a file: the offset, or the decompressed offset
    /// in a compressed file, where many records share one file offset.
    pub fn place(&self, offset: u64) -> u64 {
        match self.compression {
            Compression::None => offset,
            _ => self.unpacked,
        }
    }

    /// Returns this format with the given position recorded in it.
    #[must_use]
    pub fn at(self, position: u64) -> Self {
        Self {
            unpacked: match self.compression {
                Compression::None => 0,
                _ => position,
            },
            ..self
        }
    }

    /// Returns this format with detected values overridden by the configured options.
    #[must_use]
    pub fn with_overrides(self, options: &RecordOptions) -> Self {
        // The options describe text, which such a file does not contain.
        if self.compression.is_typed() {
            return self;
        }

        let (separator, spaced) = match options.separator {
            Some((ch, spaced)) => ((ch != ',').then_some(ch), spaced),
            None => (self.separator, self.spaced),
        };
        let is_csv =
            options.format == super::RecordFormat::Csv && self.compression != Compression::Workbook;
        let encoding = match options.encoding {
            // Plain `utf-16` leaves the byte order to the byte order mark.
            Some(encoding) if encoding == UTF_16LE && self.encoding == Some(UTF_16BE) => {
                self.encoding
            }
            Some(encoding) => (encoding != UTF_8).then_some(encoding),
            None => self.encoding,
        };
        Self {
            encoding,
            separator,
            spaced,
            line_end: options.line_end.unwrap_or(self.line_end),
            quote: options
                .quote
                .filter(|quote| *quote != Quote::Backslash || is_csv)
                .unwrap_or(self.quote),
            decimal_comma: options.decimal_comma.or(self.decimal_comma),
            above: options.header_line.map_or(self.above, |line| line - 1),
            layout: options.json_layout.unwrap_or(self.layout),
            ..self
        }
    }

    /// Returns the CSV dialect.
    pub fn dialect(&self) -> CsvDialect {
        CsvDialect {
            separator: self.separator.map_or(b',', |ch| ch as u8),
            spaced: self.spaced,
            quote: self.quote.byte(),
            line_end: self.line_end.byte(),
        }
    }

    pub(crate) fn row_scanner(&self) -> CsvScanner {
        let mut scanner = CsvScanner::new(self.dialect());
        scanner.has_escapes = self.quote == Quote::Backslash;
        scanner
    }

    /// Converts a record to UTF-8, and its backslash escapes to those of RFC 4180.
    pub fn text<'a>(&self, record: &'a [u8]) -> Cow<'a, [u8]> {
        let text = self.utf8(record);
        if self.quote == Quote::Backslash && text.contains(&b'\\') {
            return backslash::to_standard(&text, self.dialect()).into();
        }
        text
    }

    fn utf8<'a>(&self, record: &'a [u8]) -> Cow<'a, [u8]> {
        match self.encoding {
            // UTF-16 was already converted before it was split into records.
            None => Cow::Borrowed(record),
            Some(utf16) if utf16 == UTF_16LE || utf16 == UTF_16BE => Cow::Borrowed(record),
            Some(encoding) => encoding::to_utf8(record, encoding),
        }
    }

    /// Returns whether this is the default format, which does not need to be stored.
    pub fn is_default(&self) -> bool {
        is_default(self)
    }
}

/// Returns whether a value is its type's default.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The compression or container format of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Compression {
    /// No compression.
    #[default]
    None,
    /// gzip, including concatenated members.
    Gzip,
    /// Zstandard, including concatenated frames.
    Zstd,
    /// bzip2, including concatenated streams.
    Bzip2,
    /// xz, including concatenated streams.
    Xz,
    /// An Excel or OpenDocument workbook, whose rows are read like those of a CSV file.
    Workbook,
    /// An Avro container file, whose records are read as JSON regardless of the record format.
    Avro,
    /// A Parquet file, whose rows are read as JSON regardless of the record format.
    Parquet,
}

impl Compression {
    /// Returns whether the file holds typed records instead of text.
    pub(crate) fn is_typed(self) -> bool {
        matches!(self, Self::Avro | Self::Parquet)
    }
}

/// The line terminator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum LineEnd {
    /// LF, CRLF, or a mix of both.
    #[default]
    Lf,
    /// CR only.
    Cr,
}

/// The character that encloses CSV fields containing delimiters or line breaks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Quote {
    /// `"`
    #[default]
    Double,
    /// `'`
    Single,
    /// No quoting. Quotes are ordinary characters.
    None,
    /// `"`, with a backslash before each quote and backslash within a field.
    Backslash,
}

/// The layout of JSON values in a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum JsonLayout {
    /// One value per line.
    #[default]
    Lines,
    /// Concatenated values, each spanning any number of lines.
    Values,
    /// The items of a top-level array.
    Array,
}

impl LineEnd {
    /// Returns the last byte of a line.
    pub fn byte(self) -> u8 {
        match self {
            Self::Lf => b'\n',
            Self::Cr => b'\r',
        }
    }
}

impl Quote {
    /// Returns the quote character, if any.
    pub fn byte(self) -> Option<u8> {
        match self {
            Self::Double | Self::Backslash => Some(b'"'),
            Self::Single => Some(b'\''),
            Self::None => None,
        }
    }
}
